package planner

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Preview plans another intent, and always includes a forecast. If nothing changes, that describes the newest ring. The
// record must not be proposed: it may have nodes that do not exist, and it lacks the ID of a new generation.
type Preview struct {
	Of Intent
	// Assume adds nodes to [Pending], or replacements to [Forget].
	Assume []Assumption
}

// Assumption is a node with the settings that it would be started with. Zero values keep the current settings.
type Assumption struct {
	Name     string
	Weight   int
	Zone     *string
	Capacity int64
}

func (in Preview) plan(c *cluster) (Proposal, error) {
	c.assumed = in.Assume
	p, err := in.Of.plan(c)
	if forget, ok := in.Of.(Forget); ok && forget.NeedsGeneration(err) {
		p, err = Force{Generation: c.record.Cluster}.plan(c)
	}
	if err != nil {
		return Proposal{}, err
	}
	result := p.Record
	if p.Empty() {
		result = c.record
	}
	if p.Nodes == nil {
		measured, err := c.forecast(result)
		if err != nil {
			return Proposal{}, err
		}
		p.Forecast = measured.Forecast
	}
	p.Warnings = append(p.Warnings, c.deferrals(&result)...)
	return p, nil
}

// Pending is the [Reconcile] of all nodes that wait to join and all new weights and zones, whether or not they are due.
// It leaves nothing out for lack of space, so that a preview shows the shortage.
type Pending struct{}

func (Pending) plan(c *cluster) (Proposal, error) {
	v := c.survey()
	unnamed := filter(v.Admissible, func(m ring.Member) bool {
		return !slices.ContainsFunc(c.assumed, func(a Assumption) bool { return a.Name == m.Name })
	})
	joining, err := c.eligible(unnamed)
	if err != nil {
		return Proposal{}, err
	}
	return c.allOrNothing(c.withAssumptions(Change{Join: joining, Alter: v.Altered}))
}

// deferrals returns a warning for each join and zone that a record leaves out.
func (c *cluster) deferrals(record *ring.Record) (warnings []string) {
	for _, a := range c.assumed {
		at := slices.IndexFunc(record.Members, func(m ring.Member) bool { return m.Name == a.Name })
		switch {
		case at < 0:
			warnings = append(warnings, a.Name+" joins only after this rebalance")
		case a.Zone != nil && record.Members[at].Zone != *a.Zone:
			warnings = append(warnings, fmt.Sprintf("the zone of %s takes effect only when more members have a zone", a.Name))
		}
	}
	for _, o := range c.omissions {
		warnings = append(warnings, fmt.Sprintf("%s: %v", o.What, o.Why))
	}
	return warnings
}

// withAssumptions adds the assumed nodes to a change, or overrides their settings in it.
func (c *cluster) withAssumptions(change Change) Change {
	for i, a := range c.assumed {
		// Real storage IDs are random, so a store that does not exist yet can take one from the end of the range.
		newStore := ^uint64(i)
		m := ring.Member{Name: a.Name, Storage: newStore, Weight: 1}
		if seen, _ := c.View.Find(a.Name); Up(seen) && seen.Storage != 0 {
			m = AsMember(&seen)
		} else if at := c.newest.Index(a.Name); at >= 0 && !slices.Contains(change.Forget, c.newest.Members()[at].Storage) {
			m = c.newest.Members()[at]
		}
		m.Weight = cmp.Or(a.Weight, m.Weight)
		if a.Zone != nil {
			m.Zone = *a.Zone
		}
		if ringrules.HasRemoved(&c.record, m.Storage) {
			m.Storage = newStore
		}
		isOther := func(other ring.Member) bool { return other.Name != a.Name }
		if c.newest.IndexOf(m.Storage) >= 0 {
			change.Alter = append(filter(change.Alter, isOther), m)
		} else {
			change.Join = append(filter(change.Join, isOther), m)
		}
	}
	return change
}

// assumedStores returns the stores' reports, with the assumed capacities of the next ring's members.
func (c *cluster) assumedStores(next *ring.Ring) forecast.Stores {
	stores := maps.Clone(c.stores)
	for _, a := range c.assumed {
		at := next.Index(a.Name)
		if at < 0 {
			continue
		}
		m := next.Members()[at]
		if _, answered := stores[m.Name]; answered || c.Read.IndexOf(m.Storage) < 0 { // A silent member is not empty.
			stores.Assume(m, a.Capacity, stores[c.Name].Medium)
		}
	}
	return stores
}
