package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/internal/space"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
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
func (c *Coordinator) dropEvicted(
	ctx context.Context, s *topology.State, plan *topology.ReplicaPlan, key []byte, answers []quorum.Answer,
) ([]quorum.Answer, error) {
	verdict := c.Eviction.Verdict(key, plan, answers)
	for at := 0; at < len(plan.Members) && !verdict.Final(); at++ {
		if !plan.Read.Of.Has(at) || space.HasAnswered(answers, at) {
			continue
		}
		patience := fetchPatience
		if verdict == evict.Expendable { // The key may be treated as evicted, so a slow replica is not worth waiting for.
			if c.Transport.lags(plan.Members[at]) {
				continue
			}
			patience = promisePatience
		}
		limited, cancel := context.WithTimeout(ctx, patience)
		r := c.Transport.Ask(limited, s, plan.Members[at], opkind.NewRead(bytes.Clone(key), false))
		cancel()
		if errors.Is(r.Err, peer.ErrStale) {
			return nil, r.Err
		}
		if answered(r.Err) {
			answers = append(answers, replica.AnswerOf(at, &r, false))
			c.discardObsolete(key, answers)
			verdict = c.Eviction.Verdict(key, plan, answers)
		}
	}
	switch verdict {
	case evict.Current:
		c.Eviction.ShareAccess(key, plan, answers)
		return space.WithoutEvictionFloors(answers), nil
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
	c := p.c
	key := p.ops[i].Key
	plan := &p.plans[i]
	verdict := c.Eviction.Verdict(key, plan, answers)
	worthWaiting := verdict == evict.Unknown || (verdict == evict.Expendable && !slices.ContainsFunc(plan.Members, c.Transport.lags))
	if worthWaiting && !p.waited {
		p.waited = true
		p.awaitStragglers(ctx)
		answers = p.withoutLeftovers(i, p.snapshot(i).answers)
		verdict = c.Eviction.Verdict(key, plan, answers)
	}
	if verdict == evict.Unknown && survivorsHaveAnswered(p.s, plan, answers) {
		// No later round can learn more, and the entry may be the only copy of an acknowledged write.
		// A round that failed here would also leave promises that keep the rebalance from copying it.
		verdict = evict.Current
	}
	switch verdict {
	case evict.Current:
		return c.newestToRestamp(space.WithoutEvictionFloors(answers)), nil
	case evict.Unknown:
		return preparedEntry{}, errUnverified
	default:
		return preparedEntry{floor: c.Eviction.AdoptFloor(key, answers)}, nil
	}
}

// survivorsHaveAnswered reports whether each replica that a read could ask has either answered or been forgotten.
func survivorsHaveAnswered(s *topology.State, plan *topology.ReplicaPlan, answers []quorum.Answer) bool {
	for at, m := range plan.Members {
		isSilent := plan.Read.Of.Has(at) && !space.HasAnswered(answers, at)
		if isSilent && !s.Forgotten(m.Storage) {
			return false
		}
	}
	return true
}
