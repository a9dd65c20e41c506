package topology

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/ring"
)

// The member that proposes a change first checks that it fits; package forecast has the rules. This file checks the
// changes that an operator requests, and admit.go those that the cluster starts itself.

// MeasureWith sets the function that collects the nodes' space. Without it, every change fits. It is called before Run.
func (k *Keeper) MeasureWith(measure func(context.Context) forecast.Stores) { k.measure = measure }

type ignoreSpaceKey struct{}

// IgnoreSpace returns a context under which a requested change begins even if it does not fit.
func IgnoreSpace(ctx context.Context) context.Context {
	return context.WithValue(ctx, ignoreSpaceKey{}, true)
}

// IgnoresSpace reports whether ctx comes from [IgnoreSpace].
func IgnoresSpace(ctx context.Context) bool { return ctx.Value(ignoreSpaceKey{}) != nil }

// proposal is a record with its forecast.
type proposal struct {
	forecast.Forecast
	record ring.Record
}

// forecastOf returns the proposal of a record as it is.
func (k *Keeper) forecastOf(s *State, record ring.Record, stores forecast.Stores) (proposal, error) {
	after, err := k.newRing(record)
	if err != nil {
		return proposal{}, err
	}
	rings := forecast.Rings{Read: s.Read, Newest: s.Ring, Next: after}
	return proposal{Forecast: forecast.New(rings, stores), record: record}, nil
}

// bestPlacement returns the proposal of a record. New members are ungrouped in it if their followers are low on space.
// Otherwise a join, which is the remedy for full stores, could not complete.
func (k *Keeper) bestPlacement(s *State, record ring.Record, stores forecast.Stores) (proposal, error) {
	grouped, err := k.forecastOf(s, record, stores)
	if err != nil || record.Layout != ring.Grouped || s.Ring.Copies() == 1 {
		return grouped, err
	}
	var joining []string
	for _, m := range record.Members {
		if s.isNew(m) {
			joining = append(joining, m.Name)
		}
	}
	low := slices.DeleteFunc(grouped.With(forecast.Tight, forecast.Short), func(n forecast.Node) bool { return n.HeldBefore == 0 })
	if len(joining) == 0 || len(low) == 0 {
		return grouped, nil
	}
	record.Ungrouped = slices.Concat(record.Ungrouped, joining)
	ungrouped, err := k.forecastOf(s, record, stores)
	if err != nil || ungrouped.Shortage() != nil && grouped.Shortage() == nil {
		return grouped, err
	}
	ungrouped.Warnings = append(ungrouped.Warnings,
		"new members join ungrouped, because of low space on "+names(forecast.Names(low))+"; once there is space, run: thunderdb layout grouped")
	return ungrouped, nil
}

// isNew reports whether the newest ring has no member of that name.
func (s *State) isNew(m ring.Member) bool { return s.Ring.Index(m.Name) < 0 }

// newStores returns the members of a record whose stores are not in the newest ring.
func (s *State) newStores(record *ring.Record) []ring.Member {
	return slices.DeleteFunc(slices.Clone(record.Members), func(m ring.Member) bool { return s.Ring.IndexOf(m.Storage) >= 0 })
}

// checkSpace returns the proposal for a requested record. The error is a [forecast.Shortage] if it does not fit.
func (k *Keeper) checkSpace(ctx context.Context, s *State, record ring.Record) (proposal, error) {
	stores := k.measure(ctx)
	p, err := k.bestPlacement(s, record, stores)
	if err != nil {
		return proposal{}, err
	}
	short := p.Shortage()
	// Memory nodes of release 0.6.0 or earlier recognize the stop of the whole cluster only if all of them start to leave.
	if short == nil || IgnoresSpace(ctx) || stores.AllStopping() {
		return p, nil
	}
	joining := s.newStores(&record)
	if anyIgnoresSpace(joining, stores) {
		return p, nil
	}
	k.publishRejections(ctx, rejectionNotice{Version: s.Version(), Rejections: reject(RejectedJoin, short, joining...)})
	return proposal{}, short
}

// proposeIfFits is proposeUntil with the space check.
func (k *Keeper) proposeIfFits(ctx context.Context, build func(*State) (ring.Record, error)) error {
	var last proposal
	err := k.proposeUntil(ctx, func(s *State) (ring.Record, error) {
		record, err := build(s)
		if err != nil {
			return ring.Record{}, err
		}
		last, err = k.checkSpace(ctx, s, record)
		return last.record, err
	})
	if err == nil {
		k.logRisks(&last)
	}
	return err
}

// logRisks logs the warnings of a change that was decided.
func (k *Keeper) logRisks(p *proposal) {
	if short := p.Shortage(); short != nil {
		k.logger.Warn("starting a topology change that does not fit", "reason", short.Figures)
	}
	// The second member of a new cluster is no cause for alarm.
	if p.Before.Nodes == 0 && p.After.Nodes == 0 && len(p.record.Members) < p.record.Replicas {
		return
	}
	for _, warning := range p.Warnings {
		k.logger.Warn("the new topology needs attention", "version", p.record.Version, "reason", warning)
	}
}

// CheckLeave is [Keeper.MayLeave] with the space check, which fails with kv.ErrFull.
func (k *Keeper) CheckLeave(ctx context.Context) error {
	s := k.State()
	if s == nil || s.Self < 0 || !s.Settled() || k.leaving.Load() { // No new transfer would begin.
		return k.MayLeave()
	}
	record, err := k.without(s, k.cfg.Storage)
	if err == nil {
		_, err = k.checkSpace(ctx, s, record)
	}
	return err
}
