// Package keycount computes the size of each database from the counters that the replicas maintain.
package keycount

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/quorums"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// ErrCounting is documented in package node.
var ErrCounting = errors.New("the keys are still being counted")

// KeyCount is the size of a database.
type KeyCount struct {
	Keys     int64
	Expiring int64 // keys with a TTL
	// Agreed means that in every partition, a majority of the replicas counted the same keys.
	// Otherwise writes or repairs are in progress, and the counts are estimates.
	Agreed bool
	// Claimed means that an estimate may be far off, because transactions may have claimed many keys that do not exist.
	Claimed bool
}

// Counter counts the cluster's keys. It is safe for concurrent use.
type Counter struct {
	Self *member.Self
	member.Broadcaster[replica.CountRequest, countAnswer]

	quorums quorums.Cache
	shared  sharedCounts
}

// NewCounter returns a Counter that answers other nodes from a replica.
func NewCounter(self *member.Self, local *replica.Replica) *Counter {
	c := &Counter{Self: self}
	c.shared.turn = make(chan struct{}, 1)
	c.Question = countQuestion
	c.Serve = func(ctx context.Context, req replica.CountRequest) (countAnswer, error) {
		return answerCount(ctx, local, req)
	}
	return c
}

// Register makes a server answer the counters of other nodes.
func (c *Counter) Register(answers peer.Answers) { countQuestion.Register(answers, c.Serve) }

// Count returns the size of each database. A claim counts as a key without a TTL.
func (c *Counter) Count(ctx context.Context) ([]KeyCount, error) {
	return c.shared.get(ctx, c.askReplicas)
}

func (c *Counter) askReplicas(ctx context.Context) (counts []KeyCount, err error) {
	err = c.Self.Retry(ctx, nil, func() error {
		s, err := c.Self.ClientState()
		if err != nil {
			return err
		}
		pending := false
		req := replica.CountRequest{Ring: s.Version(), Read: s.Read.Version()}
		answers, err := c.Broadcast(ctx, c.Self, s, req, func(answers map[uint64]countAnswer) bool {
			for _, a := range answers {
				pending = pending || a.Pending
			}
			return c.enough(s, answers)
		})
		if err == nil {
			counts, err = sumCounts(c.quorums.Of(s.Read), answers)
		} else if pending {
			err = ErrCounting
		}
		return err
	})
	return counts, err
}

// enough reports whether a majority of every partition has counted it.
func (c *Counter) enough(s *topology.State, answers map[uint64]countAnswer) bool {
	incomplete := make([]bool, len(s.Read.Members()))
	for at, m := range s.Read.Members() {
		a, answered := answers[m.Storage]
		incomplete[at] = !answered || a.Pending || len(a.Damaged) > 0
	}
	if c.quorums.Of(s.Read).Reached(0, s.Read.Partitions(), incomplete) {
		return true
	}
	return member.EveryQuorumOf(s, false, func(storage uint64, partition int) bool {
		a, answered := answers[storage]
		return answered && a.includes(partition)
	})
}

// includes reports whether the replica has counted a partition.
func (a *countAnswer) includes(partition int) bool {
	if len(a.Damaged) == 0 {
		return !a.Pending
	}
	_, damaged := slices.BinarySearch(a.Damaged, partition)
	return !a.Pending && !damaged
}

// tallyTable has the tallies of each database, by partition and then by replica. It has none for a database without keys.
type tallyTable [namespace.Databases][]census.Tally

// add enters the tallies of the partitions that a member holds, and reports whether its answer is well-formed.
func (table *tallyTable) add(q *quorums.Table, member int, a *countAnswer) bool {
	r := q.Ring
	return a.eachTally(func(p, db int, t census.Tally) {
		if p >= r.Partitions() || db >= len(table) {
			return
		}
		if table[db] == nil {
			table[db] = make([]census.Tally, r.Partitions()*q.Most)
		}
		if rank := slices.Index(r.Replicas(p), member); rank >= 0 {
			table[db][p*q.Most+rank] = t
		}
	})
}

// sumCounts adds up the partitions. It ignores replicas that have missed a flush.
func sumCounts(q *quorums.Table, answers map[uint64]countAnswer) ([]KeyCount, error) {
	r := q.Ring
	var flushed replica.FlushTimes
	for _, a := range answers {
		flushed.Merge(a.Flushed[:])
	}
	var table tallyTable
	byMember := make([]*countAnswer, len(r.Members()))
	for at, m := range r.Members() {
		a, answered := answers[m.Storage]
		if !answered {
			continue
		}
		byMember[at] = &a
		if !table.add(q, at, &a) {
			return nil, fmt.Errorf("the key counts of %s are malformed", m.Name)
		}
	}
	counts := make([]KeyCount, namespace.Databases)
	var votes []census.Tally
	for db, tallies := range table {
		c := &counts[db]
		c.Agreed = true
		for p := 0; p < r.Partitions() && tallies != nil; p++ {
			votes = votes[:0]
			for rank, member := range r.Replicas(p) {
				if a := byMember[member]; a != nil && a.Flushed[db] == flushed[db] && a.includes(p) {
					votes = append(votes, tallies[p*q.Most+rank])
				}
			}
			t, support := mostCommon(votes)
			c.Keys += int64(t.Keys)
			c.Expiring += int64(t.Expiring)
			c.Agreed = c.Agreed && support >= r.Majority(p)
		}
	}
	return counts, nil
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
			winner = candidate
			support = same
		}
		if 2*support > len(votes) {
			break
		}
	}
	return winner, support
}
