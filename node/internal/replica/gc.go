package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// This file has the replica's side of tombstone garbage collection, which must never revive a deleted key.
// Package maintenance decides when to collect.

// thresholdsName is the metadata key of the GC thresholds.
const thresholdsName = "horizons"

// thresholds holds each partition's GC threshold: the HLC timestamp below which tombstones may have been
// purged. An older entry for a key that this node does not have could be a delayed write of a deleted value, so
// it is rejected as a conflict. If the entry is still valid, a repair or a read rewrites it with a new
// timestamp. The clock is kept above all thresholds, so new writes are not rejected.
type thresholds struct {
	meta  kv.Metadata
	clock *kv.Clock
	grace int64 // the minimum age of a threshold, in milliseconds

	purged atomic.Int64 // entries purged since this process started

	highest atomic.Uint64   // the highest threshold so far
	times   []atomic.Uint64 // by partition; 0 if nothing was purged

	// dropping is locked exclusively while tombstones are purged. A write below a threshold holds it shared,
	// from checking the stored entry until the write is applied.
	dropping sync.RWMutex

	saving  sync.Mutex // guards what follows; held while times change and are saved
	unsaved bool       // whether times has changed since the last successful save
}

// newThresholds loads the saved GC thresholds, if there are any.
func newThresholds(ctx context.Context, cfg *Config) (*thresholds, error) {
	meta := cfg.Meta
	partitions := cfg.Partitions
	h := &thresholds{meta: meta, clock: cfg.HLC, grace: cfg.MinGrace.Milliseconds(), times: make([]atomic.Uint64, partitions)}
	var saved []uint64
	if known, err := kv.LoadJSON(ctx, meta, thresholdsName, "the GC thresholds", &saved); err != nil || !known {
		return h, err
	}
	if len(saved) > 0 && len(saved) != partitions { // The list is empty after Reset.
		return nil, fmt.Errorf("load the GC thresholds: %w: saved for %d partitions, but the ring has %d", kv.ErrCorrupt, len(saved), partitions)
	}
	for p, time := range saved {
		h.set(p, time)
	}
	return h, nil
}

// of returns the threshold of a partition.
func (h *thresholds) of(partition int) uint64 { return h.times[partition].Load() }

// set sets a partition's threshold. It advances the clock if necessary, so that new timestamps are above it.
func (h *thresholds) set(partition int, time uint64) {
	if time > h.highest.Load() {
		h.clock.Begin(kv.Version{Time: time}.Wall().UnixMilli())
		h.highest.Store(time)
	}
	if invariant.Enabled {
		h.checkChange(partition, time)
	}
	h.times[partition].Store(time)
}

// raise raises each partition's threshold to at least the given value. The change takes effect immediately, but
// is durable only after save.
func (h *thresholds) raise(to map[int]uint64) {
	h.saving.Lock()
	defer h.saving.Unlock()
	for p, time := range to {
		if h.of(p) < time {
			h.set(p, time)
			h.unsaved = true
		}
	}
}

// save persists the thresholds if they have changed.
func (h *thresholds) save(ctx context.Context) error {
	h.saving.Lock()
	defer h.saving.Unlock()
	return h.saveChanges(ctx)
}

// reset clears the thresholds of partitions that this node has emptied. If such a partition returns, its
// threshold is copied along with its entries.
func (h *thresholds) reset(ctx context.Context, partitions []int) error {
	h.saving.Lock()
	defer h.saving.Unlock()
	for _, p := range partitions {
		if h.of(p) > 0 {
			h.set(p, 0)
			h.unsaved = true
		}
	}
	return h.saveChanges(ctx)
}

// saveChanges persists the thresholds if they have changed. The caller holds saving.
func (h *thresholds) saveChanges(ctx context.Context) error {
	if !h.unsaved {
		return nil
	}
	all := make([]uint64, len(h.times))
	for p := range all {
		all[p] = h.of(p)
	}
	err := kv.SaveJSON(ctx, h.meta, thresholdsName, "the GC thresholds", all)
	h.unsaved = err != nil
	return err
}

// errNoDropping is the error for GC requests to a store that does not support purging tombstones.
var errNoDropping = errors.New("the store cannot drop tombstones")

// Threshold returns the GC threshold of key's partition as an HLC timestamp, or 0 if there is none. Older
// entries are rejected if this replica has no entry for the key.
func (r *Replica) Threshold(key []byte) uint64 {
	if r.thresholds == nil || r.thresholds.highest.Load() == 0 {
		return 0
	}
	return r.thresholds.of(r.keeper.State().Ring.Partition(key))
}

// Collected returns the highest GC threshold or eviction floor in Unix milliseconds, and how many
// entries this process has purged.
func (r *Replica) Collected() (threshold, purged int64) {
	if r.thresholds == nil {
		return 0, 0
	}
	return kv.Version{Time: max(r.thresholds.highest.Load(), r.highestFloor())}.Wall().UnixMilli(), r.thresholds.purged.Load()
}

// maybeLate reports whether any of the operations may be older than a threshold.
func (r *Replica) maybeLate(ops []kv.Op) bool {
	if r.thresholds == nil {
		return false
	}
	highest := r.thresholds.highest.Load()
	for i := range ops {
		if ops[i].Version.Time < highest {
			return true
		}
	}
	return false
}

// thresholdQuestion raises GC thresholds.
const thresholdQuestion peer.Question[thresholdRequest, struct{}] = "horizon"

type thresholdRequest struct {
	Ring       uint64 `json:"ring"`
	Time       uint64 `json:"time,string"` // an HLC timestamp
	Partitions []int  `json:"partitions"`
}

func (r *Replica) answerThreshold(ctx context.Context, in thresholdRequest) (struct{}, error) {
	if err := r.checkPartitions(in.Partitions); err != nil {
		return struct{}{}, err
	}
	if err := r.AwaitRing(ctx, in.Ring, 0); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, r.RaiseThresholds(ctx, in.Ring, in.Time, in.Partitions)
}

// DropsTombstones reports whether the store can drop tombstones.
func (r *Replica) DropsTombstones() bool { return r.thresholds != nil }

// RaiseThresholds raises the GC thresholds of partitions to the HLC timestamp time. ring is the caller's ring
// version. Once it returns nil, the thresholds are durable, and no write that they forbid can still be applied.
//
// It returns peer.ErrStale if this node knows a newer ring. A replica that only the newer ring has
// may hold a deleted value, and the caller has not checked that replica for the tombstone.
func (r *Replica) RaiseThresholds(ctx context.Context, ring, time uint64, partitions []int) error {
	if r.thresholds == nil {
		return fmt.Errorf("%s: %w", r.name, errNoDropping)
	}
	latest := r.thresholds.clock.Now() - r.thresholds.grace + kv.MaxAhead.Milliseconds()
	if time > kv.Reading(latest) {
		return fmt.Errorf("%s: the requested GC threshold is within the grace period: %w", r.name, peer.ErrClock)
	}
	to := make(map[int]uint64, len(partitions))
	for _, p := range partitions {
		to[p] = time
	}
	leave := r.latch.enter() // A concurrent Fence either waits for this change or prevents it.
	s := r.keeper.State()
	if s.RefusesWrite(ring) || s.Version() > ring {
		leave()
		return Stale(r.name, s)
	}
	r.thresholds.raise(to)
	s = r.keeper.State()
	leave()
	r.latch.wait() // Wait for writes that were checked against the old thresholds.
	if err := r.thresholds.save(ctx); err != nil {
		return err
	}
	if s.Version() > ring { // A write may have been resent under that ring just before the thresholds rose.
		return Stale(r.name, s)
	}
	return nil
}

// TakeThresholds raises the GC thresholds to the given values, by partition. Call it with the source replicas'
// thresholds after copying their entries. It returns peer.ErrClock if a value is too far ahead of the clock.
func (r *Replica) TakeThresholds(ctx context.Context, to map[int]uint64) error {
	if r.thresholds == nil {
		return nil
	}
	latest := kv.Reading(r.thresholds.clock.Now() + kv.MaxAhead.Milliseconds())
	for p, time := range to {
		if time > latest {
			return fmt.Errorf("the GC threshold of partition %d is ahead of the clock: %w", p, peer.ErrClock)
		}
	}
	r.thresholds.raise(to)
	r.latch.wait()
	return r.thresholds.save(ctx)
}

// drop purges the entries that have exactly their operation's version. ring is the coordinator's ring version.
// Unless an operation is a discard, its version must be below the GC threshold.
func (r *Replica) drop(ctx context.Context, ring uint64, ops []kv.Op, results []kv.Result) {
	purger, ok := r.store.(kv.Purger)
	if r.thresholds == nil || !ok {
		kv.FailAll(results, fmt.Errorf("%s: %w", r.name, errNoDropping))
		return
	}
	s := r.keeper.State()
	if s.RefusesWrite(ring) {
		kv.FailAll(results, Stale(r.name, s))
		return
	}
	refs := make([]kv.Ref, len(ops))
	for i := range ops {
		refs[i] = kv.Ref{Key: ops[i].Key, Version: ops[i].Version}
		if !opkind.IsDiscard(&ops[i]) && ops[i].Version.Time >= r.thresholds.of(s.Ring.Partition(ops[i].Key)) {
			kv.FailAll(results, fmt.Errorf("%s: the tombstone of %q is not older than the GC threshold", r.name, ops[i].Key))
			return
		}
	}
	r.thresholds.dropping.Lock()
	defer r.thresholds.dropping.Unlock()
	if slices.ContainsFunc(ops, func(op kv.Op) bool { return opkind.IsDiscard(&op) }) {
		kv.FailAll(results, r.discard(ctx, purger, refs))
		return
	}
	count, err := r.purgeRefs(ctx, purger, refs)
	r.thresholds.purged.Add(count)
	kv.FailAll(results, err)
}
