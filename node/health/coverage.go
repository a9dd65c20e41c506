package health

import (
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Coverage summarizes the availability and redundancy of a cluster's partitions.
type Coverage struct {
	Unserved int  // partitions that cannot be read or written at the default consistency
	Lacking  int  // partitions with at least one unavailable replica
	copies   int  // the fewest available replicas of any partition, in the ring that reads use
	weakest  int  // the fewest available replicas of any partition, in any live ring
	spare    bool // whether every partition would keep its quorums after one more failure
}

// Cover computes the availability of all partitions, from the read and write quorums of s. here reports whether
// a member is available.
func Cover(s *topology.State, here func(*ring.Member) bool) Coverage {
	return coverEach(s, func(m *ring.Member, _ int) bool { return here(m) })
}

// coverEach computes the availability of all partitions. votes reports whether a member's replica of a
// partition counts toward quorums.
func coverEach(s *topology.State, votes func(m *ring.Member, partition int) bool) Coverage {
	out := Coverage{copies: s.Read.Copies(), weakest: s.Ring.Copies(), spare: true}
	for p := range s.Ring.Partitions() {
		replicas, spare := coverPartition(s, p, func(m *ring.Member) bool { return votes(m, p) })
		out.copies = min(out.copies, replicas.read)
		out.weakest = min(out.weakest, replicas.weakest)
		out.spare = out.spare && spare > 0
		if replicas.incomplete {
			out.Lacking++
		}
		if spare < 0 {
			out.Unserved++
		}
	}
	return out
}

// voters summarizes the available replicas of a partition.
type voters struct {
	read       int  // number of available replicas in the ring that reads use
	weakest    int  // the fewest available replicas in any live ring
	incomplete bool // whether any replica in a live ring is unavailable
}

// coverPartition summarizes a partition's available replicas, and returns how many more it can lose. That
// number is negative if it has no quorum.
func coverPartition(s *topology.State, partition int, votes func(*ring.Member) bool) (found voters, spare int) {
	to, _ := topology.ReplicasOf(s, partition, 0, 0) // The default consistency is always valid.
	var up quorum.Mask
	for i, m := range to.Members {
		if votes(m) {
			up = up.With(i)
		}
	}
	found.read = (up & to.Read.Of).Count()
	found.weakest = found.read
	spare = len(to.Members)
	for _, g := range append(quorum.Joint{to.Read}, to.Write...) {
		there := (up & g.Of).Count()
		found.incomplete = found.incomplete || there < g.Of.Count()
		spare = min(spare, there-g.Need)
		if g.Of != 0 { // No quorum is needed in a ring whose replicas were all force-removed.
			found.weakest = min(found.weakest, there)
		}
	}
	return found, spare
}

// UpIn returns a function that reports whether the gossip view shows a member as up, with the same storage ID
// as in the ring.
func UpIn(view *membership.View) func(*ring.Member) bool {
	return func(m *ring.Member) bool {
		seen, known := view.Find(m.Name)
		return known && seen.Status != membership.Down && seen.Storage == m.Storage
	}
}
