package health

import (
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Coverage is how the partitions are served by the members that do their part.
type Coverage struct {
	Unserved int  // partitions that cannot be read or written at the default consistency
	Lacking  int  // those that lack a replica
	copies   int  // how many each has at least, of those that reads ask
	spare    bool // whether any one more may be away, and all be served
}

// Cover judges all partitions by the replicas that requests deal with.
func Cover(s *topology.State, here func(*ring.Member) bool) Coverage {
	return coverEach(s, func(m *ring.Member, _ int) bool { return here(m) })
}

// coverEach is Cover for members that may vote on only some of their partitions.
func coverEach(s *topology.State, votes func(m *ring.Member, partition int) bool) Coverage {
	out := Coverage{copies: s.Read.Copies(), spare: true}
	for p := range s.Ring.Partitions() {
		replicas, spare := coverPartition(s, p, func(m *ring.Member) bool { return votes(m, p) })
		out.copies = min(out.copies, replicas.read)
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

// voters describes the replicas of a partition that vote.
type voters struct {
	read       int  // It counts those that reads ask.
	incomplete bool // Some replica of a live ring does not vote.
}

// coverPartition also returns how many more replicas the partition can do without. That is negative if it has no quorum.
func coverPartition(s *topology.State, partition int, votes func(*ring.Member) bool) (found voters, spare int) {
	to, _ := topology.ReplicasOf(s, partition, 0, 0) // the default consistency always can be asked for
	var up quorum.Mask
	for i, m := range to.Members {
		if votes(m) {
			up = up.With(i)
		}
	}
	found.read = (up & to.Read.Of).Count()
	spare = len(to.Members)
	for _, g := range append(quorum.Joint{to.Read}, to.Write...) {
		there := (up & g.Of).Count()
		found.incomplete = found.incomplete || there < g.Of.Count()
		spare = min(spare, there-g.Need)
	}
	return found, spare
}

// UpIn returns what tells by gossip alone whether a member is there, with the store that
// the ring knows.
func UpIn(view *membership.View) func(*ring.Member) bool {
	return func(m *ring.Member) bool {
		seen, known := view.Find(m.Name)
		return known && seen.Status != membership.Down && seen.Storage == m.Storage
	}
}
