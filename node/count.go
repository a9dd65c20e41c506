package node

import (
	"cmp"
	"context"
	"errors"
	"maps"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/ring"
)

// ErrCounting is returned by Count while members are still scanning their stores, as after a restart.
var ErrCounting = errors.New("the keys are still being counted")

// KeyCount is the size of a database.
type KeyCount struct {
	Keys     int64
	Expiring int64 // keys with a TTL
	// Agreed means that in every partition, a majority of the replicas counted the same keys.
	// Otherwise writes or repairs are in progress, and the counts are estimates.
	Agreed bool
}

func (n *Node) countCall() controlCall[replica.CountRequest, replica.CountAnswer] {
	return controlCall[replica.CountRequest, replica.CountAnswer]{replica.CountQuestion, n.replica.Count}
}

// Count returns the size of each database, from counters that the replicas maintain. Its errors
// are those of List and ErrCounting, and it is unavailable during an upgrade from release 5c5d0bd.
func (n *Node) Count(ctx context.Context) ([]KeyCount, error) {
	if n.layer == nil {
		return n.countStored(ctx)
	}
	return n.layer.CorrectCounts(ctx, func() ([]KeyCount, error) { return n.countStored(ctx) })
}

// countStored counts each claim as a key without a TTL.
func (n *Node) countStored(ctx context.Context) (counts []KeyCount, err error) {
	err = n.retry(ctx, nil, func() error {
		s, err := n.state()
		if err = cmp.Or(err, n.levels.Check(feature.KeyRanges, "counting keys")); err != nil {
			return err
		}
		pending := false
		req := replica.CountRequest{Ring: s.Version(), Read: s.Read.Version()}
		answers, err := n.countCall().broadcast(ctx, n, s, req, func(answers map[uint64]replica.CountAnswer) bool {
			ready := maps.Clone(answers)
			maps.DeleteFunc(ready, func(_ uint64, a replica.CountAnswer) bool { return a.Pending })
			pending = len(ready) < len(answers)
			return everyQuorum(s, ready, false)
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

// sumCounts adds up the partitions. It ignores replicas that have missed a flush.
func sumCounts(r *ring.Ring, answers map[uint64]replica.CountAnswer) []KeyCount {
	var flushed replica.FlushTimes
	for _, a := range answers {
		flushed.Merge(a.Flushed[:])
	}
	type cell struct{ db, partition, member int }
	tallies, used := map[cell]census.Tally{}, map[int]bool{}
	current := make([][namespace.Databases]bool, len(r.Members()))
	for i, m := range r.Members() {
		a, ok := answers[m.Storage]
		for db := range flushed {
			current[i][db] = ok && !a.Pending && a.Flushed[db] == flushed[db]
		}
		a.Each(func(p, db int, t census.Tally) { tallies[cell{db, p, i}], used[db] = t, true })
	}
	counts := make([]KeyCount, namespace.Databases)
	var votes []census.Tally
	for db := range counts {
		c := &counts[db]
		c.Agreed = true
		for p := 0; p < r.Partitions() && used[db]; p++ {
			votes = votes[:0]
			for _, member := range r.Replicas(p) {
				if current[member][db] {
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
