package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// Change is the difference between a record and the one before. The zero value changes nothing.
type Change struct {
	// Join has the new members. One with the name of a member replaces it: that node has returned without its data.
	Join []ring.Member
	// Leave has the members that drain. Forget has those that are removed without that, even if they were draining.
	Leave, Forget []uint64
	// Alter has the members with another weight or zone.
	Alter []ring.Member
	// Replicas is the new replication factor, or 0.
	Replicas int
	// Layout is the new layout for all members, or nil.
	Layout *ring.Layout
}

// Empty reports whether c changes nothing.
func (c Change) Empty() bool {
	return len(c.Join)+len(c.Leave)+len(c.Forget)+len(c.Alter)+c.Replicas == 0 && c.Layout == nil
}

// Next applies a change to the newest live version. It checks only what is needed for safety, which does not depend on
// gossip or space. The error is ErrTooFew, ErrLastMember or ErrBusy.
func Next(live []*ring.Ring, c Change) (ring.Record, error) {
	newest := live[len(live)-1]
	r := successorOf(newest)
	if c.Replicas > 0 {
		r.Replicas = c.Replicas
	}
	if c.Layout != nil {
		r.Layout = *c.Layout
		r.Ungrouped = nil
	}
	all := r.Replicas
	for _, before := range live {
		all += before.Copies()
	}
	if all > quorum.MaxReplicas {
		return r, fmt.Errorf("%w: %d versions are live", ErrBusy, len(live))
	}
	forgets := c.applyToMembers(&r)
	if len(r.Members) == 0 {
		return r, fmt.Errorf("%w: all %d members would be removed", ErrLastMember, len(newest.Members()))
	}
	r.Members = ringrules.EffectiveZones(newest, r.Members, r.Replicas)
	SortMembers(r.Members)
	pruneRemoved(&r, live)
	pruneUngrouped(&r)
	if forgets && !ringrules.KeepsReadQuorums(live, ringrules.Forgotten(&r)) {
		return r, fmt.Errorf("%w: acknowledged writes could be lost", ErrTooFew)
	}
	return r, nil
}

// applyToMembers edits a record's members, and reports whether it has forgotten any.
func (c Change) applyToMembers(r *ring.Record) (forgets bool) {
	for _, m := range c.Alter {
		if i := slices.IndexFunc(r.Members, func(o ring.Member) bool { return o.Storage == m.Storage }); i >= 0 {
			r.Members[i] = m
		}
	}
	for _, storage := range c.Leave {
		remove(r, storage, false)
	}
	for _, storage := range c.Forget {
		remove(r, storage, true)
		forgets = true
	}
	for _, m := range c.Join {
		if i := slices.IndexFunc(r.Members, func(o ring.Member) bool { return o.Name == m.Name }); i >= 0 {
			remove(r, r.Members[i].Storage, true)
			forgets = true
		}
		r.Members = append(r.Members, m)
	}
	return forgets
}

// successorOf returns a record for the version after a ring, which changes nothing yet.
func successorOf(newest *ring.Ring) ring.Record {
	r := newest.Record()
	r.Version++
	r.Cancels = 0
	return r
}

// remove takes a storage ID out of a record's members, and lists it as removed.
func remove(r *ring.Record, storage uint64, forgotten bool) {
	r.Members = slices.DeleteFunc(r.Members, func(m ring.Member) bool { return m.Storage == storage })
	if i := slices.IndexFunc(r.Removed, func(o ring.Removed) bool { return o.Storage == storage }); i >= 0 {
		r.Removed[i].Forgotten = r.Removed[i].Forgotten || forgotten
		return
	}
	r.Removed = append(r.Removed, ring.Removed{Storage: storage, Forgotten: forgotten})
}

// pruneRemoved drops the removed storage IDs that are in no live version. A ring of one member keeps them, because they
// distinguish the rest of a cluster from a single node.
func pruneRemoved(r *ring.Record, live []*ring.Ring) {
	if len(r.Members) > 1 {
		r.Removed = slices.DeleteFunc(r.Removed, func(o ring.Removed) bool { return !inAny(live, o.Storage) })
	}
}

// pruneUngrouped drops the names that are no longer those of members.
func pruneUngrouped(r *ring.Record) {
	r.Ungrouped = slices.DeleteFunc(r.Ungrouped, func(name string) bool {
		return !slices.ContainsFunc(r.Members, func(m ring.Member) bool { return m.Name == name })
	})
}

func inAny(rings []*ring.Ring, storage uint64) bool {
	return slices.ContainsFunc(rings, func(r *ring.Ring) bool { return r.IndexOf(storage) >= 0 })
}

// SortMembers sorts members by name, which is the order in which they propose.
func SortMembers(members []ring.Member) {
	slices.SortFunc(members, func(a, b ring.Member) int { return strings.Compare(a.Name, b.Name) })
}
