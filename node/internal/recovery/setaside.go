package recovery

import (
	"context"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A disk store that may have lost writes sets its files aside, and opens without entries. Those files count as its
// remaining keys. They are deleted when a healthy majority has rebuilt the store, and read only if an operator recovers.

// QuarantineSetAside replaces the identity of a store that has just set its files aside. It must be called before
// anything else reads the store's metadata, and does nothing for any other store.
func QuarantineSetAside(ctx context.Context, store kv.Store, meta kv.Metadata, name string) error {
	loss := damage.LossOf(store)
	if loss == nil || !loss.NeedsQuarantine() {
		return nil
	}
	former, err := OpenIdentity(ctx, meta, name)
	if err != nil {
		return err
	}
	record, err := salvagedRecord(ctx, meta, former)
	if err != nil {
		return err
	}
	if err := replica.Reset(ctx, meta); err != nil {
		return fmt.Errorf("quarantine the store: %w", err)
	}
	record.Format = quarantineFormat
	record.Storage, err = renewIdentity(ctx, meta)
	if err != nil {
		return err
	}
	if err := kv.SaveJSON(ctx, meta, quarantineName, "the quarantine record", record); err != nil {
		return err
	}
	return loss.Quarantined()
}

// salvagedRecord returns what the metadata tells about the origin of the files. Its ring state may be outdated, so
// the node can never resume its former identity.
func salvagedRecord(ctx context.Context, meta kv.Metadata, former uint64) (quarantineRecord, error) {
	var earlier quarantineRecord
	if _, err := kv.LoadJSON(ctx, meta, quarantineName, "the quarantine record", &earlier); err != nil {
		return quarantineRecord{}, err
	}
	flushes, err := replica.SavedFlushes(ctx, meta)
	if earlier.Storage == former {
		flushes.Merge(earlier.Flushes[:])
	}
	return quarantineRecord{Cluster: topology.SavedCluster(ctx, meta), Flushes: flushes}, err
}

// hasSetAside reports whether the store's remaining keys are in files that it has set aside.
func (r *Manager) hasSetAside() bool {
	loss := damage.LossOf(r.Store)
	return loss != nil && loss.HasSetAside()
}

// salvageIfOrdered reads the files that were set aside once an operator has asked for a merge, and then allows that.
func (r *Manager) salvageIfOrdered(ctx context.Context) {
	q := r.quarantine
	if !q.salvaging.Load() {
		return
	}
	err := r.Replica.SalvageSetAside(ctx, q.Flushes)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.salvaging.Store(false)
	if err != nil {
		q.failure = fmt.Sprintf("%s cannot copy the keys from its damaged files: %v", r.Self.Name, err)
		return
	}
	r.Self.Keeper.SetLeftovers(topology.MergeLeftovers)
}

// retainEntries keeps the files of a disk store whose entries are about to be discarded, if it can.
func (r *Manager) retainEntries(ctx context.Context) {
	loss := damage.LossOf(r.Store)
	if loss == nil || r.quarantine.empty || loss.HasSetAside() || loss.Rebuilding() {
		return
	}
	if err := loss.RetainEntries(ctx, r.Self.Keeper.State().Cluster()); err != nil {
		r.Self.Logger.Warn("cannot keep the quarantined keys during the rebuild", "error", err)
	}
}

// releaseSetAside is called once the node is a member. It returns when the files are released, or ctx ends.
func (r *Manager) releaseSetAside(ctx context.Context) {
	loss := damage.LossOf(r.Store)
	if s := r.Self.Keeper.State(); s != nil && loss != nil {
		releaseAfterRebuild(ctx, r.Self.Logger, loss, s.Merging(), r.Self.Keeper.State)
	}
}

// releaseAfterRebuild keeps the files until the ring has settled. They are redundant then, unless the node has
// joined for a merge.
func releaseAfterRebuild(ctx context.Context, logger hclog.Logger, loss damage.LossControl, merging bool, state func() *topology.State) {
	ctx, done := context.WithCancel(ctx)
	defer done()
	spec := task.Spec{Name: "release of quarantined files", Warning: "cannot release the damaged files; will retry"}
	task.New(ctx, logger, spec).Run(task.Schedule{Every: quarantineCheck}, func(context.Context) error {
		switch s := state(); {
		case !loss.HasSetAside() && !loss.Rebuilding():
			done()
		case loss.HasSetAside() && merging:
			return loss.ReleaseSetAside(false)
		case loss.HasSetAside():
			return loss.BeginRebuild(s.Cluster())
		case s.Confirmed && s.Filled && s.Settled():
			return loss.EndRebuild(s.Cluster())
		}
		return nil
	})
}
