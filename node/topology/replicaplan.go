package topology

import (
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// ReplicaPlan is the replicas that the operations on a partition deal with: those of
// the ring version that is read first, the owner leading, then those that only
// other live versions have. They are counted in this order in masks.
type ReplicaPlan struct {
	Members []*ring.Member // of the rings, which never change
	Self    int            // this node's place in members, -1 where it is none
	// Read is those that a read asks, and how many have to answer.
	Read quorum.Group
	// Write is those that have to hold a write, or what a read returns.
	Write quorum.Joint
	N     int // how many replicas the newest ring has
}

// ReplicasOf returns the replicas of a partition under a state, and how many of
// them have to answer where asked, as in [kv.Op.Need], says so. Its error is
// kv.ErrBadNeed.
func ReplicasOf(s *State, partition, asked int, self uint64) (ReplicaPlan, error) {
	r := ReplicaPlan{Self: -1, Members: make([]*ring.Member, 0, 4), Write: make(quorum.Joint, len(s.Live))}
	of := r.add(s, s.Read, partition)
	need, ok := quorum.Need(asked, s.Read.Copies())
	if asked == 0 {
		need = s.Read.Majority(partition)
	}
	r.Read = quorum.Group{Of: of, Need: min(need, of.Count())}
	for i, live := range s.Live {
		of := r.add(s, live, partition)
		wanted, enough := quorum.Need(asked, live.Copies())
		r.Write[i] = quorum.Group{Of: of, Need: min(wanted, of.Count())}
		if i == len(s.Live)-1 {
			r.N, ok = live.Copies(), ok && enough
		}
	}
	if !ok {
		return r, fmt.Errorf("%w: %d of %d", kv.ErrBadNeed, asked, r.N)
	}
	for i, m := range r.Members {
		if m.Storage == self {
			r.Self = i
		}
	}
	return r, nil
}

// add adds a ring's replicas of a partition, but for those that were given up, and
// returns which they are.
func (r *ReplicaPlan) add(s *State, of *ring.Ring, partition int) quorum.Mask {
	var mask quorum.Mask
	members, gaveUp := of.Members(), s.GaveUp(of)
	for _, at := range of.Replicas(partition) {
		if m := &members[at]; !gaveUp || !s.Forgotten(m.Storage) {
			mask = mask.With(r.place(m))
		}
	}
	return mask
}

// place returns where a member stands, adding it where it is new.
func (r *ReplicaPlan) place(m *ring.Member) int {
	for i, known := range r.Members {
		if known.Storage == m.Storage {
			return i
		}
	}
	r.Members = append(r.Members, m)
	return len(r.Members) - 1
}

// UseSurvivors changes the write quorum of each ring that has lost exactly half of its replicas to
// all of the other half, and reports whether there is such a ring. These survivors intersect every
// majority, so they can rewrite a key's current value (internal/model/ringmodel/survivors.go). They must
// not acknowledge new values. r must be a plan of s.
func (r *ReplicaPlan) UseSurvivors(s *State) (changed bool) {
	var survivors quorum.Mask
	for i, m := range r.Members {
		if !s.Forgotten(m.Storage) {
			survivors = survivors.With(i)
		}
	}
	for i, g := range r.Write {
		if left := g.Of & survivors; left != 0 && 2*left.Count() == g.Of.Count() {
			r.Write[i], changed = quorum.Group{Of: left, Need: left.Count()}, true
		}
	}
	return changed
}

// Certain reports whether those who answer are enough that a read meets every
// acknowledged write.
func (r *ReplicaPlan) Certain() bool { return r.Read.Need >= quorum.Majority(r.Read.Of.Count()) }
