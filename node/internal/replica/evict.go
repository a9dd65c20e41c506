package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// This file is a replica's part in eviction; package evict has the rules.

// Notifier is told of the entries that can expire, and of evictions. Its methods must not block or retain
// their arguments.
type Notifier interface {
	// Stored is called after each write to the store, even a failed one.
	Stored(entries []kv.Entry)
	// Evicted is called for each evicted entry. e has its key, version, expiry and Deleted flag.
	Evicted(e kv.Entry)
}

// AllowEviction enables or disables eviction. The store must have an eviction policy.
func (r *Replica) AllowEviction(allow bool) {
	if !allow {
		r.cache.Enable(nil)
		return
	}
	r.cache.Enable(&evict.Owner{Now: r.clock.Now, Removed: func(p int, e kv.Entry) {
		r.trees.Begin(p)
		r.trees.Update(p, e.Key, e.Version, kv.Version{})
		r.trees.End(p)
		r.evicted(e)
	}})
}

func (r *Replica) evicted(e kv.Entry) {
	if r.Observer != nil {
		r.Observer.Evicted(e.Key)
	}
	if r.Notifier != nil {
		r.Notifier.Evicted(e)
	}
}

// Floor returns a key's eviction floor: the version up to which the store may have evicted the key. It returns the
// zero Version if there is none.
func (r *Replica) Floor(key []byte) kv.Version {
	if r.cache == nil {
		return kv.Version{}
	}
	return r.cache.Floor(key)
}

// highestFloor returns an HLC timestamp one millisecond above the newest evicted write, or 0 if nothing was
// evicted.
func (r *Replica) highestFloor() uint64 {
	if r.cache == nil || r.cache.HighestFloor() == 0 {
		return 0
	}
	return r.cache.HighestFloor() + kv.Reading(1)
}

// finishCacheReads records the hits of a coordinator's reads, and adds the floor to each miss.
// A read carries the coordinator's own floor. Adopting it keeps a key that both have reported as
// absent from coming back through a third replica.
func (r *Replica) finishCacheReads(ops []kv.Op, results []kv.Result) {
	if r.cache == nil {
		return
	}
	for i := range ops {
		op := &ops[i]
		result := &results[i]
		flushed := result.Err == nil && result.Entry.Deleted && result.Entry.Version == r.flushes.times.Load().tombstone(op.Key)
		if !flushed && !errors.Is(result.Err, kv.ErrNotFound) {
			r.cache.Touch(op.Key)
			continue
		}
		if evict.IsFloor(op.Version) {
			r.cache.RaiseFloor(op.Key, op.Version.Time)
		}
		if floor := r.cache.Floor(op.Key); floor.Compare(result.Entry.Version) > 0 {
			result.Entry = kv.Entry{Version: floor}
			result.Err = kv.ErrNotFound
		}
	}
}

// applyToStore applies entries. A key's only replica ignores floors for client writes, which its
// key locks have ordered already.
func (r *Replica) applyToStore(ctx context.Context, a *applying, fromClient bool) error {
	if r.cache != nil && fromClient {
		if s := r.keeper.State(); len(s.Live) == 1 && s.Ring.Copies() == 1 {
			return r.cache.Admit(ctx, a.entries, a.applied)
		}
	}
	return r.store.Apply(ctx, a.entries, a.applied)
}

// Readmit stores entries that the store's eviction floors have rejected, unless they were flushed since.
func (r *Replica) Readmit(entries []kv.Entry) error {
	defer r.latch.enter()() // The purge of a later flush waits for this write.
	entries = slices.DeleteFunc(slices.Clone(entries), func(e kv.Entry) bool { return r.flushed(e.Key, e.Version) })
	if err := r.future.coverAll(context.Background(), entries); err != nil {
		return err
	}
	applied := make([]kv.Applied, len(entries))
	return r.change(entries, func() error { return r.cache.Admit(context.Background(), entries, applied) }, applied)
}

// Evict removes exactly this version of a key, because another replica has evicted the key. The
// store must have an eviction policy.
func (r *Replica) Evict(ctx context.Context, ref kv.Ref) error {
	r.cache.RaiseFloor(ref.Key, ref.Version.Time)
	p := kv.Partition(ref.Key, r.partitions)
	r.trees.Begin(p)
	defer r.trees.End(p)
	e, _ := r.store.Get(ctx, ref.Key, nil) // e is used only if the purge finds that version.
	var purged [1]bool
	err := r.store.(kv.Purger).Purge(ctx, []kv.Ref{ref}, purged[:])
	if purged[0] {
		r.trees.Update(p, ref.Key, ref.Version, kv.Version{})
		r.evicted(kv.Entry{Key: ref.Key, Version: ref.Version, Expires: e.Expires, Deleted: e.Deleted})
	}
	return err
}

// floorsQuestion fetches the eviction floors of some partitions.
const floorsQuestion peer.Question[[]int, FloorReport] = "floors"

// FloorReport is a replica's eviction floors, for the partitions that have any.
type FloorReport struct {
	Scope  evict.Scope          `json:"scope"`
	Floors map[int]evict.Floors `json:"floors"`
}

func (r *Replica) answerFloors(_ context.Context, partitions []int) (FloorReport, error) {
	if err := r.checkPartitions(partitions); err != nil || r.cache == nil {
		return FloorReport{}, err
	}
	report := FloorReport{Scope: r.cache.Scope(), Floors: map[int]evict.Floors{}}
	for _, p := range partitions {
		if floors := r.cache.Floors(p); floors != (evict.Floors{}) {
			report.Floors[p] = floors
		}
	}
	return report, nil
}

// Floors returns the replica's eviction floors. Its node must have an eviction policy.
func (r *Remote) Floors(ctx context.Context, partitions []int) (FloorReport, error) {
	return floorsQuestion.AskMember(ctx, r.peers, r.member, partitions)
}
