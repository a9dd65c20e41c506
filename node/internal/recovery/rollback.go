package recovery

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/witness"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// This file connects package witness to the node: a store that turns out to be an old copy is quarantined.

const (
	// serverSyncDelay covers a storage server that syncs in the background, as Redis does with appendfsync everysec.
	serverSyncDelay = 3 * time.Second
	// lastSaveTimeout is how long a stopping node tries to save the positions of its peers.
	lastSaveTimeout = time.Second
)

// NewWitness completes cfg for a store, and returns its witness. That is nil for a cache, which may lose anything.
// self need not be initialized until the witness is used.
func NewWitness(cfg witness.Config, self *member.Self, store kv.Store, persistent bool) *witness.Witness {
	if Evicts(store) {
		return nil
	}
	if !persistent {
		cfg.Meta = nil
	}
	if _, isServer := store.(kv.LossNotifier); isServer {
		cfg.SyncDelay = serverSyncDelay
	}
	cfg.Ring = witnessRing{self}
	return witness.New(cfg)
}

// witnessRing implements [witness.Ring].
type witnessRing struct{ self *member.Self }

func (w witnessRing) Serving() bool {
	s := w.self.Keeper.State()
	return s != nil && s.Confirmed && s.Member(w.self.ID) != nil
}

func (w witnessRing) Others() []uint64 {
	s := w.self.Keeper.State()
	if s == nil {
		return nil
	}
	var others []uint64
	for _, r := range s.Live {
		for _, m := range r.Members() {
			if m.Storage != w.self.ID {
				others = append(others, m.Storage)
			}
		}
	}
	return others
}

func (w witnessRing) Replicated() bool { return replicated(w.self.Keeper.State()) }

// replicated reports whether keys may have several replicas. A ring of one member may have grown since it was saved.
func replicated(s *topology.State) bool {
	return s == nil || slices.ContainsFunc(s.Live, func(r *ring.Ring) bool { return r.Record().Replicas > 1 })
}

// DetectRollback loads the witness, and makes a restarted member check its store before it serves; see start.go.
func (r *Manager) DetectRollback(ctx context.Context) error {
	saved := r.Self.Keeper.State()
	if saved != nil && saved.Self >= 0 && saved.Ring.Copies() > 1 {
		r.Self.Keeper.BeforeServing(r.checkStart)
	}
	if r.Witness == nil {
		return nil
	}
	if err := r.Witness.Load(ctx, r.Replica.Recovered()); err != nil {
		return err
	}
	isMember := saved != nil && saved.Member(r.Self.ID) != nil
	if !isMember && !r.Quarantined() {
		r.Witness.ForgetPeers()
	}
	return nil
}

// rolledBack returns ErrSetBack if the witness has stopped the node.
func (r *Manager) rolledBack() error {
	err := r.Witness.Err()
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w: %s has seen a later state of it", topology.ErrSetBack, err, r.Witness.Report().Witness)
}

// WatchRollback returns ErrSetBack when the store turns out to be an old copy, or nil when ctx ends.
func (r *Manager) WatchRollback(ctx context.Context) error {
	if r.Witness == nil {
		return nil
	}
	select {
	case <-ctx.Done():
		return nil
	case <-r.Witness.Found():
	}
	// A copy whose original is running never joins the pool. It exits with that reason, and keeps its identity.
	for !r.Self.Pool.Joined() {
		if !sleep.For(ctx, quarantineCheck) {
			return nil
		}
	}
	return r.rolledBack()
}

// RunWitness saves the witness's record regularly, and once more when ctx ends.
func (r *Manager) RunWitness(ctx context.Context) error {
	if r.Witness == nil {
		return nil
	}
	spec := task.Spec{Name: "rollback detection"}
	task.New(ctx, r.Self.Logger, spec).Run(task.Schedule{Every: witness.AdvanceEvery}, r.Witness.Advance)

	meta, ok := r.Store.(kv.Metadata)
	if !ok || !r.Self.Pool.Joined() || r.Stall.Stalled() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastSaveTimeout)
	defer cancel()
	_ = r.Witness.Save(ctx, meta) // A failure is no worse than a crash.
	return nil
}
