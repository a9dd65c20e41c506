// Package quorums checks whether some members are a majority of many partitions at once.
package quorums

import (
	"encoding/binary"
	"slices"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/ring"
)

// Table checks a ring's majorities. Many partitions share their replicas, so it looks at each set of replicas once.
// It is immutable.
type Table struct {
	Ring *ring.Ring
	last []int // It has the last partition of each set of replicas, in descending order.
	// Most is the largest number of replicas of a partition. It can exceed the replication factor after a forced removal.
	Most int
	// Share is the largest part of all partitions that one member holds.
	Share float64
}

// New returns the table of a ring.
func New(r *ring.Ring) *Table {
	q := &Table{Ring: r}
	seen := map[string]bool{}
	held := make([]int, len(r.Members()))
	var id []byte
	for p := r.Partitions() - 1; p >= 0; p-- {
		id = binary.AppendUvarint(id[:0], uint64(r.Majority(p)))
		for _, at := range r.Replicas(p) {
			id = binary.AppendUvarint(id, uint64(at))
			held[at]++
		}
		if !seen[string(id)] {
			seen[string(id)] = true
			q.last = append(q.last, p)
			q.Most = max(q.Most, len(r.Replicas(p)))
		}
	}
	q.Share = float64(slices.Max(held)) / float64(r.Partitions())
	return q
}

// Cache keeps the table of the ring that was last read. It is safe for concurrent use.
type Cache struct{ latest atomic.Pointer[Table] }

// Of returns the table of a ring.
func (c *Cache) Of(r *ring.Ring) *Table {
	q := c.latest.Load()
	if q == nil || q.Ring != r {
		q = New(r)
		c.latest.Store(q)
	}
	return q
}

// Reached reports whether the partitions from first to before end have a majority without the absent members.
func (q *Table) Reached(first, end int, absent []bool) bool {
	if end < q.Ring.Partitions() {
		for p := first; p < end; p++ {
			if !q.hasMajority(p, absent) {
				return false
			}
		}
		return true
	}
	return !slices.ContainsFunc(q.last, func(p int) bool { return p >= first && !q.hasMajority(p, absent) })
}

// HoldingNone reports for each member whether it holds none of the partitions from first to before end.
func (q *Table) HoldingNone(first, end int) []bool {
	none := slices.Repeat([]bool{true}, len(q.Ring.Members()))
	left := len(none)
	for p := first; p < end && left > 0; p++ {
		for _, at := range q.Ring.Replicas(p) {
			if none[at] {
				none[at] = false
				left--
			}
		}
	}
	return none
}

func (q *Table) hasMajority(partition int, absent []bool) bool {
	present := 0
	for _, at := range q.Ring.Replicas(partition) {
		if !absent[at] {
			present++
		}
	}
	return present >= q.Ring.Majority(partition)
}
