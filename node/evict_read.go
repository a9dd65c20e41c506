package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// This file keeps reads and conditional writes from using an entry whose successor was evicted.
// A replica that lacks a key answers with its eviction floor; see package evict.

var (
	// errEvicted makes a read restamp its key and start again.
	errEvicted = fmt.Errorf("%w, which may have been evicted", errOvertaken)
	// errUnverified is the error for [evict.Unknown].
	errUnverified = fmt.Errorf("%w: one replica may have evicted a newer value of the key, and too few others answered to rule that out",
		peer.ErrUnavailable)
)

func isFloor(a quorum.Answer) bool { return evict.IsFloor(a.Entry.Version) }

// withoutFloors returns the answers that are not floors.
func withoutFloors(answers []quorum.Answer) []quorum.Answer {
	if !slices.ContainsFunc(answers, isFloor) {
		return answers
	}
	return slices.DeleteFunc(slices.Clone(answers), isFloor)
}

// verdictOn evaluates the newest entry among the answers. If the key is gone, it makes the miss
// permanent by adopting the others' floors, as they have adopted this node's.
func (n *Node) verdictOn(key []byte, to *topology.ReplicaPlan, answers []quorum.Answer) evict.Verdict {
	if !slices.ContainsFunc(answers, isFloor) {
		return evict.Current
	}
	var newest kv.Entry
	reported := make([]kv.Version, 0, len(answers))
	for _, a := range answers {
		if !isFloor(a) && a.Entry.Supersedes(&newest) {
			newest = a.Entry
		}
		if to.Read.Of.Has(a.Replica) {
			reported = append(reported, a.Entry.Version)
		}
	}
	verdict := evict.Gone
	if newest.Key = key; !newest.Version.IsZero() {
		verdict = evict.Evaluate(&newest, reported, to.Read.Of.Count())
	}
	if verdict == evict.Gone {
		n.adoptFloor(key, answers)
	}
	return verdict
}

// adoptFloor raises this node's floor to the highest one among the answers, and returns that.
func (n *Node) adoptFloor(key []byte, answers []quorum.Answer) (highest kv.Version) {
	for _, a := range answers {
		if isFloor(a) && a.Entry.Version.Compare(highest) > 0 {
			highest = a.Entry.Version
		}
	}
	if n.cache != nil {
		n.cache.RaiseFloor(key, highest.Time)
	}
	return highest
}

// dropEvicted returns the answers that a read may use: none if the key was evicted. It asks the
// remaining replicas if necessary.
func (n *Node) dropEvicted(
	ctx context.Context, s *topology.State, to *topology.ReplicaPlan, key []byte, answers []quorum.Answer,
) ([]quorum.Answer, error) {
	verdict := n.verdictOn(key, to, answers)
	for at := 0; at < len(to.Members) && !verdict.Final(); at++ {
		if !to.Read.Of.Has(at) || hasAnswered(answers, at) || verdict == evict.Expendable && n.lags(to.Members[at]) {
			continue
		}
		patience := fetchPatience
		if verdict == evict.Expendable {
			patience = promisePatience
		}
		short, cancel := context.WithTimeout(ctx, patience)
		r := n.ask(short, s, to.Members[at], kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: bytes.Clone(key)}, Blind: true})
		cancel()
		if errors.Is(r.Err, peer.ErrStale) {
			return nil, r.Err
		}
		if r.Err == nil || errors.Is(r.Err, kv.ErrNotFound) {
			answers = append(answers, quorum.Answer{Replica: at, Entry: r.Entry})
			verdict = n.verdictOn(key, to, answers)
		}
	}
	switch verdict {
	case evict.Current:
		n.shareAccess(key, to, answers)
		return withoutFloors(answers), nil
	case evict.Gone:
		return nil, nil
	case evict.Expendable:
		return nil, errEvicted
	default:
		return nil, errUnverified
	}
}

func hasAnswered(answers []quorum.Answer, replica int) bool {
	return slices.ContainsFunc(answers, func(a quorum.Answer) bool { return a.Replica == replica })
}

// lags reports whether a member has recently been slow to answer.
func (n *Node) lags(m *ring.Member) bool {
	client, err := n.peers.To(m)
	return err == nil && client.Silent(time.Now()) > hedgeAfter
}

// newestUnevicted returns the entry that a successful prepare round has found for an operation.
// Only replicas that have promised can vouch for it, so it may wait for the rest of the round.
func (p *promises) newestUnevicted(ctx context.Context, i int, answers []quorum.Answer) (promised, error) {
	n, key, to := p.node, p.ops[i].Key, &p.to[i]
	verdict := n.verdictOn(key, to, answers)
	if !p.waited && (verdict == evict.Unknown || verdict == evict.Expendable && !slices.ContainsFunc(to.Members, n.lags)) {
		p.waited = true
		p.awaitStragglers(ctx)
		answers = p.said(i).answers
		verdict = n.verdictOn(key, to, answers)
	}
	switch verdict {
	case evict.Current:
		return newestPromised(withoutFloors(answers), n), nil
	case evict.Unknown:
		return promised{}, errUnverified
	default:
		return promised{floor: n.adoptFloor(key, answers)}, nil
	}
}
