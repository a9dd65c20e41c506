package planner

import (
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Supersede cancels a rebalance that lacks space, and admits nodes in the same record.
//
// Joins and forgotten members carry over to that record. Other changes do not: a member holds both its old
// and its new partitions until the end, so they may fit only after the join has freed space.
type Supersede struct{ Join []ring.Member }

func (in Supersede) plan(c *cluster) (Proposal, error) {
	record, err := c.cancellation(func(ring.Member) bool { return true })
	if err != nil {
		return Proposal{}, err
	}
	joining, err := c.eligible(in.Join)
	if err != nil {
		return Proposal{}, err
	}
	// Only the new nodes have to fit. The members are better off with them in any case.
	for len(joining) > 0 {
		p, err := c.forecast(c.withRescuers(record, joining))
		if err != nil {
			return Proposal{}, err
		}
		smallest, found := c.smallestJoiner(&p, joining)
		if !found {
			return p, nil
		}
		c.reject(RejectedJoin, p.Shortage(), smallest)
		joining = filter(joining, func(m ring.Member) bool { return m != smallest })
	}
	return Proposal{}, nil
}

// withRescuers returns a record with new members. They are ungrouped, so that the others need not receive their
// partitions. The exception is a node with the name of a forgotten member, which gets exactly that member's place.
func (c *cluster) withRescuers(record ring.Record, joining []ring.Member) ring.Record {
	record.Members = ringrules.EffectiveZones(c.newest, slices.Concat(record.Members, joining), record.Replicas)
	SortMembers(record.Members)
	record.Ungrouped = slices.Clone(record.Ungrouped)
	for _, m := range joining {
		former := c.formerRing(m.Name)
		wasGrouped := former != nil && !slices.Contains(former.Record().Ungrouped, m.Name)
		if record.Layout == ring.Grouped && !wasGrouped {
			record.Ungrouped = append(record.Ungrouped, m.Name)
		}
	}
	return record
}

// formerRing returns the newest live version that has a member of that name, or nil.
func (c *cluster) formerRing(name string) *ring.Ring {
	for _, r := range slices.Backward(c.Live) {
		if r.Index(name) >= 0 {
			return r
		}
	}
	return nil
}
