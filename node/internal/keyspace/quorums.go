package keyspace

import (
	"encoding/binary"
	"slices"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/ring"
)

// quorums checks a ring's majorities. Many partitions share their replicas, so it looks at each set of replicas once.
// It is immutable.
type quorums struct {
	ring *ring.Ring
	last []int // It has the last partition of each set of replicas, in descending order.
	// most is the largest number of replicas of a partition. It can exceed the replication factor after a forced removal.
	most int
	// share is the largest part of all partitions that one member holds.
	share float64
}

func newQuorums(r *ring.Ring) *quorums {
	q := &quorums{ring: r}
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
			q.most = max(q.most, len(r.Replicas(p)))
		}
	}
	q.share = float64(slices.Max(held)) / float64(r.Partitions())
	return q
}

// quorumCache keeps the quorums of the ring that was last read. It is safe for concurrent use.
type quorumCache struct{ latest atomic.Pointer[quorums] }

func (c *quorumCache) of(r *ring.Ring) *quorums {
	q := c.latest.Load()
	if q == nil || q.ring != r {
		q = newQuorums(r)
		c.latest.Store(q)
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

// holdingNone reports for each member whether it holds none of the partitions from first to before end.
func (q *quorums) holdingNone(first, end int) []bool {
	none := slices.Repeat([]bool{true}, len(q.ring.Members()))
	left := len(none)
	for p := first; p < end && left > 0; p++ {
		for _, at := range q.ring.Replicas(p) {
			if none[at] {
				none[at] = false
				left--
			}
		}
	}
	return none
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
