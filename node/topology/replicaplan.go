package topology

import (
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// ReplicaPlan lists the replicas and quorums for an operation on one partition. Members starts with the
// replicas in the read version, owner first, followed by those that appear only in other live versions. Bit i
// of a quorum mask refers to Members[i].
type ReplicaPlan struct {
	Members []*ring.Member // pointers into the rings; must not be modified
	Self    int            // this node's index in Members, or -1 if it is not a replica
	// Read specifies which replicas a read may ask, and how many must answer.
	Read quorum.Group
	// Write has a quorum for each live version. A write must reach all these quorums, and so must an entry that
	// a read returns.
	Write quorum.Joint
	N     int // the effective replication factor of the newest ring
}

// ReplicasOf returns the replicas and quorums of a partition in state s. asked is the requested number of
// replies, as in [kv.Op.Need], and self is this node's storage ID. It returns [kv.ErrBadNeed] if asked is
// invalid for the replication factor.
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
			r.N = live.Copies()
			ok = ok && enough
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

// add adds a partition's replicas in the given ring to r.Members, and returns their mask. It skips
// force-removed members.
func (r *ReplicaPlan) add(s *State, of *ring.Ring, partition int) quorum.Mask {
	var mask quorum.Mask
	members := of.Members()
	gaveUp := s.GaveUp(of)
	for _, at := range of.Replicas(partition) {
		if m := &members[at]; !gaveUp || !s.Forgotten(m.Storage) {
			mask = mask.With(r.place(m))
		}
	}
	return mask
}

// place returns the index of m in r.Members, appending it if necessary.
func (r *ReplicaPlan) place(m *ring.Member) int {
	for i, known := range r.Members {
		if known.Storage == m.Storage {
			return i
		}
	}
	r.Members = append(r.Members, m)
	return len(r.Members) - 1
}

// UseSurvivors adjusts the plan for rings that have lost exactly half of the partition's replicas, and reports
// whether there are any. The write quorum of such a ring becomes all of its surviving replicas. They intersect
// every majority, so they can rewrite a key's current value (test/model/ringmodel/survivors.go), but must
// not acknowledge new values. r must have been computed from s.
func (r *ReplicaPlan) UseSurvivors(s *State) (changed bool) {
	var survivors quorum.Mask
	for i, m := range r.Members {
		if !s.Forgotten(m.Storage) {
			survivors = survivors.With(i)
		}
	}
	for i, g := range r.Write {
		if left := g.Of & survivors; left != 0 && 2*left.Count() == g.Of.Count() {
			r.Write[i] = quorum.Group{Of: left, Need: left.Count()}
			changed = true
		}
	}
	return changed
}

// Certain reports whether the read quorum is a majority, so that a read sees every acknowledged write.
func (r *ReplicaPlan) Certain() bool { return r.Read.Need >= quorum.Majority(r.Read.Of.Count()) }
