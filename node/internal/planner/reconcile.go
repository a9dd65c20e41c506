package planner

import (
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/ring"
)

// Reconcile makes the joins, automatic removals, and changes of weights and zones that are due. If they do not all fit,
// it makes those that do:
//
//  1. Joins and removals come before weights and zones.
//  2. The joining node that lacks the most space is left out, until the rest fits.
//  3. A removal that does not fit is left out with its replacements.
//  4. Weights and zones change together or not at all, because a part of them can be very uneven.
//  5. A node that ignores space is not left out for its own lack of space, nor for that of the members.
type Reconcile struct {
	Join, Alter []ring.Member
	Forget      []uint64
	// Replaced has those of Forget that are removed only because a node takes their place.
	Replaced []uint64
}

// Empty reports whether nothing is due.
func (in Reconcile) Empty() bool { return len(in.Join)+len(in.Alter)+len(in.Forget) == 0 }

func (in Reconcile) plan(c *cluster) (Proposal, error) {
	joining, err := c.eligible(in.Join)
	if err != nil {
		return Proposal{}, err
	}
	members := Change{Join: joining, Forget: in.Forget}
	if len(joining) < len(in.Join) { // A node that cannot join replaces no member.
		members.Forget = filter(in.Forget, in.isOverdue)
	}
	if len(in.Alter) > 0 && !members.Empty() {
		all := members
		all.Alter = in.Alter
		if p, err := c.place(c.safePart(all)); err != nil || p.Shortage() == nil {
			return p, err
		}
	}
	p, err := in.planMembers(c, members)
	if err != nil || !p.Empty() {
		return p, err
	}
	p, err = c.place(Change{Alter: in.Alter})
	if short := p.Shortage(); short != nil && !c.anyIgnoresSpace(in.Alter) {
		c.reject(RejectedSettings, short, in.Alter...)
		return Proposal{}, nil
	}
	return p, err
}

// isOverdue reports whether a member in Forget is removed even without a replacement.
func (in Reconcile) isOverdue(storage uint64) bool { return !slices.Contains(in.Replaced, storage) }

// planMembers returns the proposal for the joins and removals that fit.
func (in Reconcile) planMembers(c *cluster, change Change) (Proposal, error) {
	for {
		p, err := c.place(c.safePart(change))
		short := p.Shortage()
		if err != nil || short == nil {
			return p, err
		}
		smallest, found := c.smallestJoiner(&p, change.Join)
		switch {
		case found:
			c.reject(RejectedJoin, short, smallest)
			change = in.withoutJoiner(c, change, smallest)
		case c.anyIgnoresSpace(change.Join):
			return p, nil
		case len(change.Forget) > 0:
			change = c.rejectRemovals(change, short)
		default:
			last := change.Join[len(change.Join)-1]
			c.reject(RejectedJoin, short, last)
			change = in.withoutJoiner(c, change, last)
		}
	}
}

// withoutJoiner returns a change without a joining node. If a member that is down then keeps its place, new nodes have
// to wait too, because their join could not complete.
func (in Reconcile) withoutJoiner(c *cluster, change Change, out ring.Member) Change {
	change.Join = filter(change.Join, func(m ring.Member) bool { return m != out })
	returning := slices.DeleteFunc(slices.Clone(change.Join), c.isNew)
	overdue := filter(change.Forget, in.isOverdue)
	tooFewReplacements := len(change.Join)-len(returning) < len(change.Forget)-len(overdue)
	at := c.newest.Index(out.Name)
	formerStoreStays := at >= 0 && !slices.Contains(change.Forget, c.newest.Members()[at].Storage)
	if tooFewReplacements || formerStoreStays {
		return Change{Join: returning, Forget: overdue}
	}
	return change
}

// rejectRemovals returns a change with only the nodes that return under a member's name.
func (c *cluster) rejectRemovals(change Change, short *forecast.Shortage) Change {
	for _, storage := range change.Forget {
		if m, found := c.member(storage); found {
			c.reject(RejectedRemoval, short, m)
		}
	}
	c.reject(RejectedJoin, short, filter(change.Join, c.isNew)...)
	return Change{Join: slices.DeleteFunc(slices.Clone(change.Join), c.isNew)}
}

// safePart returns a change without the joins and removals that Next refuses. Those become omissions.
func (c *cluster) safePart(change Change) Change {
	safe := Change{Alter: change.Alter}
	try := func(join []ring.Member, forget []uint64) {
		more := Change{Join: slices.Concat(safe.Join, join), Forget: slices.Concat(safe.Forget, forget), Alter: safe.Alter}
		if _, err := Next(c.Live, more); err != nil {
			c.omissions = append(c.omissions, Omission{What: "cannot replace or remove a member", Why: err})
			return
		}
		safe = more
	}
	for _, m := range change.Join {
		try([]ring.Member{m}, nil)
	}
	for _, storage := range change.Forget {
		try(nil, []uint64{storage})
	}
	return safe
}
