package planner

import (
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Force begins a new generation of the cluster without the members that are down. It also admits waiting nodes,
// because the survivors may lack the space for all data. The first of these choices that fits is taken:
//
//  1. The nodes that have returned with another store. They get their places back, so no other data moves.
//  2. All waiting nodes.
//  3. None. They join later, as far as they fit.
//
// If nothing fits, all are admitted, because only a new generation ends the outage.
type Force struct {
	// Generation is the new cluster ID.
	Generation string
}

func (in Force) plan(c *cluster) (Proposal, error) {
	survivors, err := Forced(c.Live, in.Generation, c.IsUp)
	if err != nil {
		return Proposal{}, err
	}
	waiting, err := c.eligible(c.survey().Admissible)
	if err != nil {
		return Proposal{}, err
	}
	if len(waiting) == 0 {
		return Proposal{Record: survivors}, nil
	}
	returned := filter(waiting, func(m ring.Member) bool { return c.formerRing(m.Name) != nil })
	for _, admitted := range [][]ring.Member{returned, waiting, nil} {
		p, err := c.forecast(c.withRescuers(survivors, admitted))
		if err != nil || p.Shortage() == nil {
			return p, err
		}
	}
	return c.forecast(c.withRescuers(survivors, waiting))
}

// Forced returns the first record of a generation, with the members that keep selects. If the newest version has none,
// members that were draining and still have their data return. The error is ErrLastMember.
func Forced(live []*ring.Ring, generation string, keep func(ring.Member) bool) (ring.Record, error) {
	r := successorOf(live[len(live)-1])
	r.Cluster = generation
	for _, version := range live {
		for _, m := range version.Members() {
			if !keep(m) {
				remove(&r, m.Storage, true)
			}
		}
	}
	forgotten := ringrules.Forgotten(&r)
	for i := len(live) - 1; i >= 0 && len(r.Members) == 0; i-- {
		r.Members = filter(live[i].Members(), func(m ring.Member) bool { return !forgotten(m.Storage) })
	}
	r.Removed = slices.DeleteFunc(r.Removed, func(o ring.Removed) bool { return ringrules.HasMember(&r, o.Storage) })
	pruneUngrouped(&r)
	if len(r.Members) == 0 {
		return r, fmt.Errorf("%w: none is up", ErrLastMember)
	}
	return r, nil
}
