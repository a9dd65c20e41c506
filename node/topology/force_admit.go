package topology

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// forcedRecord returns the record that begins a new generation without the members that are down. It also admits
// waiting nodes, because the survivors may lack the space for all data. The first of these choices that fits is taken:
//
//  1. The nodes that have returned with another store. They get their places back, so no other data moves.
//  2. All waiting nodes.
//  3. None. They join later, as far as they fit.
//
// If nothing fits, all are admitted, because only a new generation ends the outage.
func (k *Keeper) forcedRecord(ctx context.Context, s *State, view *membership.View) (ring.Record, error) {
	survivors, err := forced(s.Live, func(m ring.Member) bool { return k.isUp(view, m) })
	if err != nil {
		return ring.Record{}, err
	}
	waiting := k.answering(ctx, s, k.admissible(k.newSurvey(s, view)))
	if len(waiting) == 0 {
		return survivors, nil
	}
	returned := slices.DeleteFunc(slices.Clone(waiting), func(m ring.Member) bool { return s.formerRing(m.Name) == nil })
	stores := k.measure(ctx)
	for _, admitted := range [][]ring.Member{returned, waiting, nil} {
		p, err := k.forecastOf(s, s.withRescuers(survivors, admitted), stores)
		if err != nil || p.Shortage() == nil {
			return p.record, err
		}
	}
	return s.withRescuers(survivors, waiting), nil
}

// regroupTime is how long gossip may take to meet the members of a new generation again.
const regroupTime = 30 * time.Second

// isRegrouping reports whether gossip lacks a member only because a generation has just begun. A repeated command must
// not take it for down: the other members are missing too, and would be removed with it.
func (s *State) isRegrouping(view *membership.View, m ring.Member) bool {
	_, known := view.Find(m.Name)
	return !known && time.Since(s.forcedAt) < regroupTime
}

// hasReturned reports whether a member is up in a generation that has just begun.
func (k *Keeper) hasReturned(m ring.Member) bool {
	s := k.State()
	view := k.pool.View()
	return s.isRegrouping(view, m) || k.isUp(view, m) && time.Since(s.forcedAt) < regroupTime
}
