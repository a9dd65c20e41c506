package topology

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// This file collects the inputs of package planner, which builds every record after a cluster's first.

// regroupTime is how long gossip may take to rediscover the members after a forced removal. An error message of
// planner.Forget quotes this value.
const regroupTime = 30 * time.Second

// planningRings converts the state's ring versions into the planner's input.
func (s *State) planningRings(build func(ring.Record) (*ring.Ring, error)) planner.Rings {
	rings := planner.Rings{Live: s.Live, Read: s.Read, Awaited: s.awaited(), Build: build}
	if first := s.hardState.cancellableBy(s.hardState.Storage); first != 0 {
		rings.Restorable = s.hardState.record(first - 1)
	}
	return rings
}

// nodes returns the planner's information about the nodes, from local state only.
func (k *Keeper) nodes(s *State, view *membership.View) planner.Nodes {
	return planner.Nodes{
		Name:        k.cfg.Name,
		Storage:     k.cfg.Storage,
		View:        view,
		Regrouping:  time.Since(s.forcedAt) < regroupTime,
		MayWithdraw: k.lacksSpace() && !s.Merging(),
	}
}

// plan computes the proposal for a change. If the planner needs store sizes or replies from joining nodes, plan
// fetches them and runs it again.
func (k *Keeper) plan(ctx context.Context, s *State, view *membership.View, intent planner.Intent) (planner.Proposal, error) {
	rings := s.planningRings(k.newRing)
	nodes := k.nodes(s, view)
	nodes.Replies = map[uint64]planner.Reply{}
	var stores forecast.Stores
	for {
		p, err := planner.Plan(rings, nodes, stores, intent)
		missing, incomplete := errors.AsType[*planner.MissingInput](err)
		if !incomplete {
			for _, o := range p.Omissions {
				k.complain(o.What, o.Why)
			}
			return p, err
		}
		if missing.Stores {
			stores = forecast.Stores{} // It must not be nil, even if no node answers.
			maps.Copy(stores, k.measure(ctx))
		}
		maps.Copy(nodes.Replies, k.askJoiners(ctx, s, missing.Replies))
	}
}

// draft computes the proposal for a change without checking space. It contacts no nodes, so the change must not
// depend on replies from joining nodes.
func (k *Keeper) draft(s *State, intent planner.Intent) (planner.Proposal, error) {
	if s == nil {
		return planner.Proposal{}, ErrNoRing
	}
	return planner.Plan(s.planningRings(k.newRing), k.nodes(s, k.pool.View()), forecast.Stores{}, intent)
}

// askJoiners exchanges ring state with the joining nodes, and returns their replies by storage ID.
func (k *Keeper) askJoiners(ctx context.Context, s *State, joining []ring.Member) map[uint64]planner.Reply {
	exchange := func(ctx context.Context, m ring.Member) (Knowledge, error) {
		if m.Storage == k.cfg.Storage {
			return k.knowledge(), nil
		}
		return k.exchange(ctx, m.Name, k.knowledge().named())
	}
	replies := map[uint64]planner.Reply{}
	for i, r := range ask.All(ctx, joining, ask.Options[ring.Member]{}, exchange) {
		said := r.Answer
		replies[joining[i].Storage] = planner.Reply{
			Err:         r.Err,
			Storage:     said.Storage,
			Removed:     said.wasMember() && said.version() == s.Version(), // A newer version may have admitted it.
			Merging:     said.Merging,
			Quarantined: said.Held,
			Cache:       said.Cache,
		}
	}
	return replies
}
