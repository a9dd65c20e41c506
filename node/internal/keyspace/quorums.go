package keyspace

import (
	"encoding/binary"
	"slices"

	"github.com/thunderdb/thunderdb/ring"
)

// quorums checks a ring's majorities. Many partitions share their replicas, so it looks at each set of replicas once.
// It is immutable.
type quorums struct {
	ring *ring.Ring
	last []int // It has the last partition of each set of replicas, in descending order.
}

func newQuorums(r *ring.Ring) *quorums {
	q := &quorums{ring: r}
	seen := map[string]bool{}
	var id []byte
	for p := r.Partitions() - 1; p >= 0; p-- {
		id = binary.AppendUvarint(id[:0], uint64(r.Majority(p)))
		for _, at := range r.Replicas(p) {
			id = binary.AppendUvarint(id, uint64(at))
		}
		if !seen[string(id)] {
			seen[string(id)] = true
			q.last = append(q.last, p)
		}
	}
	return q
}

// quorumsOf returns the quorums of a ring, and keeps them for the next listing.
func (ls *Lister) quorumsOf(r *ring.Ring) *quorums {
	q := ls.quorums.Load()
	if q == nil || q.ring != r {
		q = newQuorums(r)
		ls.quorums.Store(q)
	}
	return q
}

// reached reports whether the partitions from first to before end have a majority without the absent members.
func (q *quorums) reached(first, end int, absent []bool) bool {
	if end < q.ring.Partitions() {
		for p := first; p < end; p++ {
			if !q.hasMajority(p, absent) {
				return false
			}
		}
		return true
	}
	return !slices.ContainsFunc(q.last, func(p int) bool { return p >= first && !q.hasMajority(p, absent) })
}

func (q *quorums) hasMajority(partition int, absent []bool) bool {
	present := 0
	for _, at := range q.ring.Replicas(partition) {
		if !absent[at] {
			present++
		}
	}
	return present >= q.ring.Majority(partition)
}
