package topology

import (
	"cmp"
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/ring"
)

// The cluster starts joins, automatic removals, and changes of weights and zones by itself. If they do not all fit,
// it makes those that do:
//
//  1. Joins and removals come before weights and zones.
//  2. The joining node that lacks the most space is left out, until the rest fits.
//  3. A removal that does not fit is left out with its replacements.
//  4. Weights and zones change together or not at all, because a part of them can be very uneven.
//  5. A node that ignores space is not left out for its own lack of space, nor for that of the members.

// admission selects the part of a change that fits.
type admission struct {
	driver   *driver
	state    *State
	stores   forecast.Stores
	rejected []Rejection
}

// choose returns the proposal for as much of c as fits, or the zero value if nothing does.
func (a *admission) choose(c change) (proposal, error) {
	members := change{join: c.join, forget: c.forget}
	if len(c.alter) > 0 && !members.empty() {
		if p, err := a.propose(c); err != nil || p.Shortage() == nil {
			return p, err
		}
	}
	p, err := a.chooseMembers(members)
	if err != nil || p.record.Version > 0 {
		return p, err
	}
	p, err = a.propose(change{alter: c.alter})
	if short := p.Shortage(); short != nil && !anyIgnoresSpace(c.alter, a.stores) {
		a.reject(RejectedSettings, short, c.alter...)
		return proposal{}, nil
	}
	return p, err
}

// chooseMembers is choose for joins and removals.
func (a *admission) chooseMembers(c change) (proposal, error) {
	for {
		p, err := a.propose(c)
		short := p.Shortage()
		if err != nil || short == nil {
			return p, err
		}
		smallest, found := a.smallestJoiner(&p, c)
		switch {
		case found:
			a.reject(RejectedJoin, short, smallest)
			c = a.withoutJoiner(c, smallest)
		case anyIgnoresSpace(c.join, a.stores):
			return p, nil
		case len(c.forget) > 0:
			c = a.rejectRemovals(c, short)
		default:
			last := c.join[len(c.join)-1]
			a.reject(RejectedJoin, short, last)
			c = a.withoutJoiner(c, last)
		}
	}
}

// propose returns the proposal for c, or the zero value if none of c is possible.
func (a *admission) propose(c change) (proposal, error) {
	record, err := a.driver.possible(a.state, c)
	if err != nil || record.Version == 0 {
		return proposal{}, err
	}
	return a.driver.bestPlacement(a.state, record, a.stores)
}

// smallestJoiner returns the joining node that lacks the most space, among those that do not ignore space.
func (a *admission) smallestJoiner(p *proposal, c change) (ring.Member, bool) {
	joiners := map[uint64]ring.Member{} // The proposal lacks a joiner's zone if that is deferred.
	for _, m := range c.join {
		joiners[m.Storage] = m
	}
	short := slices.DeleteFunc(p.With(forecast.Short), func(n forecast.Node) bool {
		_, joins := joiners[n.Storage]
		return !joins || a.stores[n.Name].IgnoreSpace
	})
	if len(short) == 0 {
		return ring.Member{}, false
	}
	byDeficit := func(x, y forecast.Node) int { return cmp.Compare(x.Needs-x.Available, y.Needs-y.Available) }
	return joiners[slices.MaxFunc(short, byDeficit).Storage], true
}

// withoutJoiner returns c without a joining node. If a member that is down then keeps its place, new nodes have to wait
// too, because their join could not complete.
func (a *admission) withoutJoiner(c change, out ring.Member) change {
	c.join = slices.DeleteFunc(slices.Clone(c.join), func(m ring.Member) bool { return m == out })
	returning := slices.DeleteFunc(slices.Clone(c.join), a.state.isNew)
	overdue := slices.DeleteFunc(slices.Clone(c.forget), a.driver.onlyReplaced)
	tooFewReplacements := len(c.join)-len(returning) < len(c.forget)-len(overdue)
	at := a.state.Ring.Index(out.Name)
	formerStoreStays := at >= 0 && !slices.Contains(c.forget, a.state.Ring.Members()[at].Storage)
	if tooFewReplacements || formerStoreStays {
		return change{join: returning, forget: overdue}
	}
	return c
}

// rejectRemovals returns c with only the nodes that return under a member's name.
func (a *admission) rejectRemovals(c change, short *forecast.Shortage) change {
	for _, storage := range c.forget {
		a.reject(RejectedRemoval, short, *a.state.Member(storage))
	}
	var rest change
	for _, m := range c.join {
		if a.state.isNew(m) {
			a.reject(RejectedJoin, short, m)
		} else {
			rest.join = append(rest.join, m)
		}
	}
	return rest
}

func (a *admission) reject(kind RejectionKind, short *forecast.Shortage, members ...ring.Member) {
	a.rejected = append(a.rejected, reject(kind, short, members...)...)
}

func anyIgnoresSpace(members []ring.Member, stores forecast.Stores) bool {
	return slices.ContainsFunc(members, func(m ring.Member) bool { return stores[m.Name].IgnoreSpace })
}
