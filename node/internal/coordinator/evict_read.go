package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/eviction"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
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

// dropEvicted returns the answers that a read may use: none if the key was evicted. It asks the
// remaining replicas if necessary.
func (n *Coordinator) dropEvicted(
	ctx context.Context, s *topology.State, to *topology.ReplicaPlan, key []byte, answers []quorum.Answer,
) ([]quorum.Answer, error) {
	verdict := n.Eviction.Verdict(key, to, answers)
	for at := 0; at < len(to.Members) && !verdict.Final(); at++ {
		if !to.Read.Of.Has(at) || eviction.HasAnswered(answers, at) || verdict == evict.Expendable && n.Transport.lags(to.Members[at]) {
			continue
		}
		patience := fetchPatience
		if verdict == evict.Expendable {
			patience = promisePatience
		}
		short, cancel := context.WithTimeout(ctx, patience)
		r := n.Transport.Ask(short, s, to.Members[at], opkind.NewRead(bytes.Clone(key), false))
		cancel()
		if errors.Is(r.Err, peer.ErrStale) {
			return nil, r.Err
		}
		if r.Err == nil || errors.Is(r.Err, kv.ErrNotFound) {
			answers = append(answers, replica.AnswerOf(at, &r, false))
			n.outrank(key, answers)
			verdict = n.Eviction.Verdict(key, to, answers)
		}
	}
	switch verdict {
	case evict.Current:
		n.Eviction.ShareAccess(key, to, answers)
		return eviction.WithoutFloors(answers), nil
	case evict.Gone:
		return nil, nil
	case evict.Expendable:
		return nil, errEvicted
	default:
		return nil, errUnverified
	}
}

// newestUnevicted returns the entry that a successful prepare round has found for an operation.
// Only replicas that have promised can vouch for it, so it may wait for the rest of the round.
func (p *promises) newestUnevicted(ctx context.Context, i int, answers []quorum.Answer) (preparedEntry, error) {
	n, key, to := p.c, p.ops[i].Key, &p.plans[i]
	verdict := n.Eviction.Verdict(key, to, answers)
	if !p.waited && (verdict == evict.Unknown || verdict == evict.Expendable && !slices.ContainsFunc(to.Members, n.Transport.lags)) {
		p.waited = true
		p.awaitStragglers(ctx)
		answers = p.snapshot(i).answers
		verdict = n.Eviction.Verdict(key, to, answers)
	}
	if verdict == evict.Unknown && survivorsHaveAnswered(p.s, to, answers) {
		// No later round can learn more, and the entry may be the only copy of an acknowledged write.
		// A round that failed here would also leave promises that keep the rebalance from copying it.
		verdict = evict.Current
	}
	switch verdict {
	case evict.Current:
		return newestPromised(eviction.WithoutFloors(answers), n), nil
	case evict.Unknown:
		return preparedEntry{}, errUnverified
	default:
		return preparedEntry{floor: n.Eviction.AdoptFloor(key, answers)}, nil
	}
}

// survivorsHaveAnswered reports whether each replica that a read could ask has either answered or been forgotten.
func survivorsHaveAnswered(s *topology.State, to *topology.ReplicaPlan, answers []quorum.Answer) bool {
	for at, m := range to.Members {
		isSilent := to.Read.Of.Has(at) && !eviction.HasAnswered(answers, at)
		if isSilent && !s.Forgotten(m.Storage) {
			return false
		}
	}
	return true
}
