package keyspace

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/ring"
)

// The code in keycount*.go computes the size of each database from the counters that the replicas maintain.

// ErrCounting is documented in package node.
var ErrCounting = errors.New("the keys are still being counted")

// Size is converted to node.KeyCount, which documents the fields.
type Size struct {
	Keys, Expiring int64
	Agreed         bool
}

// Counter counts the cluster's keys. It is safe for concurrent use.
type Counter struct {
	Self *member.Self
	// Call has the question replica.CountQuestion.
	member.Call[replica.CountRequest, replica.CountAnswer]
}

// Count returns the size of each database. A claim counts as a key without a TTL.
func (c *Counter) Count(ctx context.Context) (counts []Size, err error) {
	err = c.Self.Retry(ctx, nil, func() error {
		s, err := c.Self.State()
		if err = cmp.Or(err, c.Self.Levels.Check(feature.KeyRanges, "counting keys")); err != nil {
			return err
		}
		pending := false
		req := replica.CountRequest{Ring: s.Version(), Read: s.Read.Version(), Partial: true}
		answers, err := c.Broadcast(ctx, c.Self, s, req, func(answers map[uint64]replica.CountAnswer) bool {
			ready := maps.Clone(answers)
			maps.DeleteFunc(ready, func(_ uint64, a replica.CountAnswer) bool { return a.Pending })
			pending = len(ready) < len(answers)
			return member.EveryQuorumOf(s, false, func(storage uint64, partition int) bool {
				answer, answered := ready[storage]
				return answered && counted(&answer, partition)
			})
		})
		if err == nil {
			counts = sumCounts(s.Read, answers)
		} else if pending {
			err = ErrCounting
		}
		return err
	})
	return counts, err
}

// counted reports whether an answer includes a partition.
func counted(a *replica.CountAnswer, partition int) bool {
	_, damaged := slices.BinarySearch(a.Damaged, partition)
	return !damaged
}

// sumCounts adds up the partitions. It ignores replicas that have missed a flush.
func sumCounts(r *ring.Ring, answers map[uint64]replica.CountAnswer) []Size {
	var flushed replica.FlushTimes
	for _, a := range answers {
		flushed.Merge(a.Flushed[:])
	}
	type cell struct{ db, partition, member int }
	tallies, used := map[cell]census.Tally{}, map[int]bool{}
	current := make([][namespace.Databases]bool, len(r.Members()))
	byIndex := make([]replica.CountAnswer, len(r.Members()))
	for i, m := range r.Members() {
		a, ok := answers[m.Storage]
		byIndex[i] = a
		for db := range flushed {
			current[i][db] = ok && !a.Pending && a.Flushed[db] == flushed[db]
		}
		a.Each(func(p, db int, t census.Tally) { tallies[cell{db, p, i}], used[db] = t, true })
	}
	counts := make([]Size, namespace.Databases)
	var votes []census.Tally
	for db := range counts {
		c := &counts[db]
		c.Agreed = true
		for p := 0; p < r.Partitions() && used[db]; p++ {
			votes = votes[:0]
			for _, member := range r.Replicas(p) {
				answer := &byIndex[member]
				if current[member][db] && counted(answer, p) {
					votes = append(votes, tallies[cell{db, p, member}])
				}
			}
			t, support := mostCommon(votes)
			c.Keys, c.Expiring = c.Keys+int64(t.Keys), c.Expiring+int64(t.Expiring)
			c.Agreed = c.Agreed && support >= r.Majority(p)
		}
	}
	return counts
}

// mostCommon breaks ties in favor of the first, which is the partition's owner.
func mostCommon(votes []census.Tally) (winner census.Tally, support int) {
	for _, candidate := range votes {
		same := 0
		for _, vote := range votes {
			if vote == candidate {
				same++
			}
		}
		if same > support {
			winner, support = candidate, same
		}
	}
	return winner, support
}
