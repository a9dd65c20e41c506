package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/node/internal/zoning"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// change is the difference between a record and the one before. The zero value is none.
type change struct {
	// join is new members. One that has the name of a member replaces it: that node is back
	// without its entries.
	join []ring.Member
	// leave is members that hand over their entries and go. forget is members that go without
	// that; nobody waits for them any more, also if they are on their way out already.
	leave, forget []uint64
	// alter is members with another weight or zone.
	alter []ring.Member
	// replicas is the new number of replicas; 0 means the old one.
	replicas int
	// layout is the new layout for all members; nil means the old one.
	layout *ring.Layout
}

func (c *change) empty() bool {
	return len(c.join)+len(c.leave)+len(c.forget)+len(c.alter)+c.replicas == 0 && c.layout == nil
}

// next returns the record that follows the newest of the live versions. The error is
// ErrTooFew, ErrLastMember or ErrBusy.
func next(live []*ring.Ring, c change) (ring.Record, error) {
	r := successorOf(live[len(live)-1])
	if c.replicas > 0 {
		r.Replicas = c.replicas
	}
	if c.layout != nil {
		r.Layout = *c.layout
		r.Ungrouped = nil
	}
	all := r.Replicas
	for _, before := range live {
		all += before.Copies()
	}
	if all > quorum.MaxReplicas {
		return r, fmt.Errorf("%w: %d versions are live", ErrBusy, len(live))
	}
	for _, m := range c.alter {
		if i := slices.IndexFunc(r.Members, func(o ring.Member) bool { return o.Storage == m.Storage }); i >= 0 {
			r.Members[i] = m
		}
	}
	for _, storage := range c.leave {
		remove(&r, storage, false)
	}
	before := len(live[len(live)-1].Members())
	forgets := len(c.forget) > 0
	for _, storage := range c.forget {
		remove(&r, storage, true)
	}
	for _, m := range c.join {
		if i := slices.IndexFunc(r.Members, func(o ring.Member) bool { return o.Name == m.Name }); i >= 0 {
			remove(&r, r.Members[i].Storage, true)
			forgets = true
		}
		r.Members = append(r.Members, m)
	}
	if len(r.Members) == 0 {
		return r, fmt.Errorf("%w: all %d members would be removed", ErrLastMember, before)
	}
	r.Members = zoning.Effective(live[len(live)-1], r.Members, r.Replicas)
	sortMembers(r.Members) // in this order they propose
	prune(&r, live)
	pruneUngrouped(&r)
	if forgets && !enough(live, gone(&r)) {
		return r, fmt.Errorf("%w: acknowledged writes could be lost", ErrTooFew)
	}
	return r, nil
}

// successorOf returns a record for the version after a ring, which changes nothing yet.
func successorOf(newest *ring.Ring) ring.Record {
	r := newest.Record()
	r.Version++
	r.Cancels = 0
	return r
}

// remove takes a storage identity out of a record.
func remove(r *ring.Record, storage uint64, forgotten bool) {
	r.Members = slices.DeleteFunc(r.Members, func(m ring.Member) bool { return m.Storage == storage })
	if i := slices.IndexFunc(r.Removed, func(o ring.Removed) bool { return o.Storage == storage }); i >= 0 {
		r.Removed[i].Forgotten = r.Removed[i].Forgotten || forgotten
		return
	}
	r.Removed = append(r.Removed, ring.Removed{Storage: storage, Forgotten: forgotten})
}

// gone returns a function that reports whether a record forgets a storage identity.
func gone(r *ring.Record) func(storage uint64) bool {
	forgotten := map[uint64]bool{}
	for _, o := range r.Removed {
		if o.Forgotten {
			forgotten[o.Storage] = true
		}
	}
	return func(storage uint64) bool { return forgotten[storage] }
}

func sortMembers(members []ring.Member) {
	slices.SortFunc(members, func(a, b ring.Member) int { return strings.Compare(a.Name, b.Name) })
}
