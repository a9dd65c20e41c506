package planner

import (
	"cmp"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// This file applies the space check to records. Package forecast has its rules.

// RejectionKind is the kind of change that does not fit.
type RejectionKind string

// The kinds, as nodes send them to each other.
const (
	RejectedJoin     RejectionKind = "join"
	RejectedRemoval  RejectionKind = "removal"
	RejectedSettings RejectionKind = "weight or zone"
)

// Rejection is a change of one node that does not fit.
type Rejection struct {
	Kind     RejectionKind
	Member   ring.Member
	Shortage *forecast.Shortage
}

func (c *cluster) reject(kind RejectionKind, short *forecast.Shortage, members ...ring.Member) {
	for _, m := range members {
		c.rejections = append(c.rejections, Rejection{Kind: kind, Member: m, Shortage: short})
	}
}

// allOrNothing returns the proposal for a whole change, with a refusal if it does not fit.
func (c *cluster) allOrNothing(change Change) (Proposal, error) {
	p, err := c.place(change)
	if err != nil {
		return Proposal{}, err
	}
	short := p.Shortage()
	joining := ringrules.NewStores(c.newest, &p.Record)
	if short == nil || c.anyIgnoresSpace(joining) {
		return p, nil
	}
	p.Refusal = short
	c.reject(RejectedJoin, short, joining...)
	return p, nil
}

// place returns the record and forecast of a change. New members are ungrouped if their followers are low on space.
// Otherwise a join, which is the remedy for full stores, could not complete.
func (c *cluster) place(change Change) (Proposal, error) {
	if change.Empty() {
		return Proposal{}, nil
	}
	record, err := Next(c.Live, change)
	if err != nil {
		return Proposal{}, err
	}
	grouped, err := c.forecast(record)
	if err != nil || record.Layout != ring.Grouped || c.newest.Copies() == 1 {
		return grouped, err
	}
	joining := filter(record.Members, c.isNew)
	low := filter(grouped.With(forecast.Tight, forecast.Short), func(n forecast.Node) bool { return n.HeldBefore > 0 })
	if len(joining) == 0 || len(low) == 0 {
		return grouped, nil
	}
	record.Ungrouped = slices.Concat(record.Ungrouped, namesOf(joining))
	ungrouped, err := c.forecast(record)
	if err != nil || (ungrouped.Shortage() != nil && grouped.Shortage() == nil) {
		return grouped, err
	}
	ungrouped.Warnings = append(ungrouped.Warnings, "new members join ungrouped, because of low space on "+
		remedy.DistinctNames(forecast.Names(low))+"; once there is space, run: thunderdb layout grouped")
	return ungrouped, nil
}

// forecast returns the proposal of a record as it is.
func (c *cluster) forecast(record ring.Record) (Proposal, error) {
	if c.stores == nil {
		return Proposal{}, &MissingInput{Stores: true}
	}
	next, err := c.Build(record)
	if err != nil {
		return Proposal{}, err
	}
	rings := forecast.Rings{Read: c.Read, Newest: c.newest, Next: next}
	return Proposal{Record: record, Forecast: forecast.New(rings, c.assumedStores(next))}, nil
}

// smallestJoiner returns the joining node that lacks the most space, among those that do not ignore space.
func (c *cluster) smallestJoiner(p *Proposal, joining []ring.Member) (ring.Member, bool) {
	joiners := map[uint64]ring.Member{} // The proposal lacks a joiner's zone if that is deferred.
	for _, m := range joining {
		joiners[m.Storage] = m
	}
	short := filter(p.With(forecast.Short), func(n forecast.Node) bool {
		_, joins := joiners[n.Storage]
		return joins && !c.stores[n.Name].IgnoreSpace
	})
	if len(short) == 0 {
		return ring.Member{}, false
	}
	byDeficit := func(x, y forecast.Node) int { return cmp.Compare(x.Needs-x.Available, y.Needs-y.Available) }
	return joiners[slices.MaxFunc(short, byDeficit).Storage], true
}

func (c *cluster) anyIgnoresSpace(members []ring.Member) bool {
	return slices.ContainsFunc(members, func(m ring.Member) bool { return c.stores[m.Name].IgnoreSpace })
}
