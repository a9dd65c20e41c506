package replica

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/activity"
)

const (
	// purgeBatch is about how many flushed entries are purged at once. A store on disk locks their keys until it has
	// synced, and other keys share those locks. So it gets smallPurgeBatch while the replica has requests.
	purgeBatch      = 2048
	smallPurgeBatch = 64
	// recountPause is the pause before an inexact count is repeated.
	recountPause = 5 * time.Second
)

var servingRequests = activity.Threshold{Rate: 20, Hold: time.Second, Doubt: 200 * time.Millisecond}

// PurgeFlushed frees the space of flushed entries and then recounts the store, until ctx ends.
func (r *Replica) PurgeFlushed(ctx context.Context, logger hclog.Logger) error {
	if r.census == nil {
		return nil
	}
	purge := task.New(ctx, logger, task.Spec{Name: "purging flushed keys", Warning: "cannot free the space of flushed keys; retrying"})
	count := task.New(ctx, logger, task.Spec{Name: "counting keys", Warning: "cannot count the keys of the store; retrying"})
	purge.Run(task.Schedule{Pause: recountPause, Wake: r.flushes.wake}, func(ctx context.Context) error {
		err := r.completeFlush(ctx)
		count.Report(r.census.Refresh(ctx))
		return err
	})
	return nil
}

// completeFlush purges the flushed entries, if a flush is new or a scan has met such an entry.
func (r *Replica) completeFlush(ctx context.Context) error {
	f := r.flushes
	unlock := f.lock()
	times := f.times.Load()
	purged := f.purged
	due := f.unpurged
	unlock()
	if purged == nil && !f.leftover.Load() {
		return nil
	}
	if purged == nil { // The entry may be in any database that was ever flushed.
		due = *times
	}
	r.latch.wait() // Wait for writes that were admitted before the flush.
	if err := r.purgeFlushed(ctx, &due); err != nil {
		return err
	}
	f.leftover.Store(false)
	if purged == nil {
		return nil
	}
	defer f.lock()()
	if f.times.Load() != times {
		return nil // another flush needs another pass
	}
	r.census.Purged()
	close(purged)
	f.purged = nil
	f.unpurged = FlushTimes{}
	if f.meta == nil {
		return nil
	}
	return kv.SaveJSON(ctx, f.meta, flushesName, flushesWhat, flushRecord{Times: *times, Purged: true})
}

// purgeableStore is a store whose flushed entries can be found and removed.
type purgeableStore interface {
	kv.Scanner
	kv.Purger
}

// purgeFlushed removes the entries that times covers, including those that a repair has copied into a damaged partition.
func (r *Replica) purgeFlushed(ctx context.Context, times *FlushTimes) error {
	store, ok := r.store.(purgeableStore)
	if !ok {
		return nil
	}
	ctx = damage.Repairing(ctx)
	search := r.newFlushSearch(ctx, store, times)
	var refs []kv.Ref
	var requests activity.Detector
	batch := r.nextPurgeBatch(&requests)
	for p := range r.partitions {
		var failed error
		err := search.partition(ctx, p, func(e *kv.Entry) bool {
			if times.Covers(e.Key, e.Version) {
				refs = append(refs, kv.Ref{Key: bytes.Clone(e.Key), Version: e.Version})
			}
			if len(refs) == batch {
				_, failed = r.purgeRefs(ctx, store, refs)
				refs = refs[:0]
				batch = r.nextPurgeBatch(&requests)
			}
			return failed == nil
		})
		if r.gate.Check(ctx, p) != nil { // The store has yet to empty the partition, which removes these entries too.
			err = nil
		}
		if err := cmp.Or(failed, err); err != nil {
			return fmt.Errorf("purge flushed keys: %w", err)
		}
	}
	_, err := r.purgeRefs(ctx, store, refs)
	return err
}

// nextPurgeBatch returns how many flushed entries to purge next.
func (r *Replica) nextPurgeBatch(requests *activity.Detector) int {
	requests.Sample(r.name, servingRequests, func() (int64, error) { return r.Served.Load(), nil })
	if requests.Busy() && r.stall.MayStall {
		return smallPurgeBatch
	}
	return purgeBatch
}

// purgeRefs purges entries, updates the digests, and returns how many were there.
func (r *Replica) purgeRefs(ctx context.Context, store kv.Purger, refs []kv.Ref) (count int64, err error) {
	of := make([]int, len(refs))
	purged := make([]bool, len(refs))
	for i := range refs {
		of[i] = kv.Partition(refs[i].Key, r.partitions)
		r.trees.Begin(of[i])
	}
	err = store.Purge(ctx, refs, purged)
	for i, p := range of {
		switch {
		case purged[i]:
			count++
			r.trees.Update(p, refs[i].Key, refs[i].Version, kv.Version{})
		case err != nil || r.retries: // it may have been purged anyway
			r.trees.Forget(p)
		}
		r.trees.End(p)
	}
	return count, err
}
