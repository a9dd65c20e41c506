package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/ring"
)

// Intent is a topology change to preview. At most one of Leave, Forget, Replicas and Layout is set. If none is,
// the change includes the nodes that wait to join, and the pending weights and zones.
type Intent struct {
	// Leave decommissions this node.
	Leave bool
	// Forget names a member to remove, and Force is as in [Keeper.Forget].
	Forget   string
	Force    bool
	Replicas int
	Layout   *ring.Layout
	// Nodes adds nodes or changes members. Together with Forget, it previews a replacement.
	Nodes []NodeIntent
}

// NodeIntent is a node with the settings that it would be started with. Zero values keep the current settings.
type NodeIntent struct {
	Name   string
	Weight int
	Zone   *string
	// Capacity is the size of its store in bytes.
	Capacity int64
}

// Preview forecasts a change without making it. It returns the errors of the change itself, but a lack of space is
// reported in the forecast.
func (k *Keeper) Preview(ctx context.Context, in Intent) (forecast.Forecast, error) {
	s := k.State()
	if s == nil {
		return forecast.Forecast{}, ErrNoRing
	}
	record, err := k.intended(ctx, s, in)
	if errors.Is(err, errNothing) {
		record = s.Ring.Record()
	} else if err != nil {
		return forecast.Forecast{}, err
	}
	stores := k.measure(ctx)
	for _, m := range record.Members {
		at := slices.IndexFunc(in.Nodes, func(n NodeIntent) bool { return n.Name == m.Name })
		_, answered := stores[m.Name]
		if at >= 0 && (answered || s.Read.IndexOf(m.Storage) < 0) { // A silent member is not empty.
			stores.Assume(m, in.Nodes[at].Capacity, stores[k.cfg.Name].Medium)
		}
	}
	p, err := k.bestPlacement(s, record, stores)
	p.Warnings = append(p.Warnings, deferredZones(&record, in.Nodes)...)
	return p.Forecast, err
}

// deferredZones returns a warning for each node whose intended zone is not in the record.
func deferredZones(record *ring.Record, nodes []NodeIntent) (warnings []string) {
	for _, n := range nodes {
		lacksZone := func(m ring.Member) bool { return m.Name == n.Name && m.Zone != *n.Zone }
		if n.Zone != nil && slices.ContainsFunc(record.Members, lacksZone) {
			warnings = append(warnings, fmt.Sprintf("the zone of %s takes effect only when more members have a zone", n.Name))
		}
	}
	return warnings
}

// intended returns the record that a change would propose.
func (k *Keeper) intended(ctx context.Context, s *State, in Intent) (ring.Record, error) {
	switch {
	case in.Leave:
		if record, withdraws := k.withdrawal(s); withdraws {
			return record, nil
		}
		return k.without(s, k.cfg.Storage)
	case in.Replicas != 0:
		return k.withReplicas(s, in.Replicas)
	case in.Layout != nil:
		return k.withLayout(s, *in.Layout)
	case in.Forget != "":
		return k.intendedRemoval(ctx, s, in)
	}
	v := k.newSurvey(s, k.pool.View())
	c := change{alter: v.altered}
	for _, n := range v.candidates {
		c.join = append(c.join, asMember(&n))
	}
	return next(s.Live, k.withNodes(s, c, in.Nodes))
}

func (k *Keeper) intendedRemoval(ctx context.Context, s *State, in Intent) (record ring.Record, err error) {
	c, err := k.removal(s, in.Forget, len(in.Nodes) > 0, in.Force)
	if err == nil {
		record, err = next(s.Live, k.withNodes(s, c, in.Nodes))
	}
	if in.Force && errors.Is(err, ErrTooFew) {
		return k.forcedRecord(ctx, s, k.pool.View())
	}
	if err != nil {
		return ring.Record{}, fmt.Errorf("forget %s: %w", in.Forget, err)
	}
	return record, nil
}

// withNodes adds nodes to a change, or overrides their settings in it.
func (k *Keeper) withNodes(s *State, c change, nodes []NodeIntent) change {
	for i, n := range nodes {
		// Real storage IDs are random, so a node that does not exist yet can take one from the end of the range.
		m := ring.Member{Name: n.Name, Storage: ^uint64(i), Weight: 1}
		if seen, _ := k.pool.View().Find(n.Name); up(seen) && seen.Storage != 0 {
			m = asMember(&seen)
		} else if at := s.Ring.Index(n.Name); at >= 0 && !slices.Contains(c.forget, s.Ring.Members()[at].Storage) {
			m = s.Ring.Members()[at]
		}
		m.Weight = cmp.Or(n.Weight, m.Weight)
		if n.Zone != nil {
			m.Zone = *n.Zone
		}
		named := func(other ring.Member) bool { return other.Name == n.Name }
		if s.Ring.IndexOf(m.Storage) >= 0 {
			c.alter = append(slices.DeleteFunc(c.alter, named), m)
			continue
		}
		if removed, _ := s.hardState.removed(m.Storage); removed { // It would return with a new store.
			m.Storage = ^uint64(i)
		}
		c.join = append(slices.DeleteFunc(c.join, named), m)
	}
	return c
}
