package replica

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// space counts the bytes that remain of a call's size limit for values; see peer.Call.Room.
type space struct{ left int }

func newSpace(room int) space {
	if room == 0 {
		room = math.MaxInt
	}
	return space{room}
}

func (s *space) full() bool { return s.left <= 0 }
func (s *space) take(n int) { s.left -= n }

// Read reads entries from the local store, including tombstones and expired entries. room limits the total size
// of the values in bytes, and 0 means no limit. Operations beyond it fail with peer.ErrLater.
func (r *Replica) Read(ctx context.Context, ops []kv.Op, results []kv.Result, room int) {
	if r.pausesReads(ops...) {
		r.AwaitFlush()
	}
	left := newSpace(room)
	if r.batches != nil && len(ops) > 1 {
		first := len(ops)
		if room > 0 {
			first = firstRead
		}
		r.readBatches(ctx, ops, results, left, first)
		return
	}
	var unwanted []byte // scratch buffer for values that are discarded
	prefetched := 0
	for i := range ops {
		if left.full() {
			kv.FailAll(results[i:], peer.ErrLater)
			return
		}
		if i == prefetched {
			prefetched += r.prefetch(ctx, ops[i:], left)
		}
		if opkind.WantsValue(&ops[i]) {
			results[i].Entry, results[i].Err = r.store.Get(ctx, ops[i].Key, results[i].Entry.Value)
			r.MaskFlushed(ops[i].Key, &results[i].Entry, &results[i].Err)
			left.take(len(results[i].Entry.Value))
			continue
		}
		e, err := r.getVersion(ctx, ops[i].Key, unwanted)
		// A large buffer must not outlive its reservation.
		if cap(e.Value) > cap(unwanted) && cap(e.Value) < budget.LargeValue {
			unwanted = e.Value[:0]
		}
		e.Value = nil
		r.MaskFlushed(ops[i].Key, &e, &err)
		results[i].Entry = e
		results[i].Err = err
	}
}

// prefetch prepares the store for the first of some reads, and returns how many they are.
func (r *Replica) prefetch(ctx context.Context, ops []kv.Op, room space) int {
	if r.prefetcher == nil || len(ops) == 1 {
		return len(ops)
	}
	valueBytes := max(room.left, readBytes) // A small limit only postpones the other reads, which would each wait for the disk again.
	return r.prefetcher.Prefetch(ctx, len(ops), valueBytes, func(i int) ([]byte, derived.Use) {
		if opkind.WantsValue(&ops[i]) {
			return ops[i].Key, derived.GetValue
		}
		return ops[i].Key, derived.GetVersion
	})
}

// Batch sizes for reads from a kv.BatchGetter. Under a size limit, the first batch has firstRead keys. Later
// batches aim for readBytes, based on the size of the previous batch's values.
const (
	firstRead = 32
	readBytes = 1 << 20
)

// readBatches reads from a kv.BatchGetter, starting with a batch of first keys. Such a store always returns
// values, so those that were not requested are dropped here.
func (r *Replica) readBatches(ctx context.Context, ops []kv.Op, results []kv.Result, left space, first int) {
	for n := first; len(ops) > 0; {
		if left.full() {
			kv.FailAll(results, peer.ErrLater)
			return
		}
		n = min(n, len(ops))
		keys := make([][]byte, n)
		found := make([]kv.Entry, n)
		errs := make([]error, n)
		for i := range keys {
			keys[i] = ops[i].Key
		}
		r.batches.GetBatch(ctx, keys, found, errs)
		size := 0
		for i := range found {
			size += len(found[i].Value)
			r.MaskFlushed(keys[i], &found[i], &errs[i])
			if !opkind.WantsValue(&ops[i]) {
				found[i].Value = nil
			}
			left.take(len(found[i].Value))
			results[i] = kv.Result{Entry: found[i], Err: errs[i]}
		}
		ops = ops[n:]
		results = results[n:]
		n = max(1, min(2*n, readBytes*n/max(size, 1)))
	}
}

// Get reads one key's entry from the local store. It may use dst as the buffer for the value.
func (r *Replica) Get(ctx context.Context, op *kv.Op, dst []byte) (kv.Entry, error) {
	if r.stall.Stalled() != nil { // A stalled store may still serve entries from memory.
		var results [1]kv.Result
		r.Recall(ctx, []kv.Op{*op}, results[:])
		return results[0].Entry, results[0].Err
	}
	if op.If != nil && r.pausesReads(*op) {
		r.AwaitFlush()
	}
	var e kv.Entry
	var err error
	if opkind.WantsValue(op) {
		e, err = r.store.Get(ctx, op.Key, dst)
	} else {
		e, err = r.getVersion(ctx, op.Key, dst)
		e.Value = nil
	}
	r.MaskFlushed(op.Key, &e, &err)
	return e, err
}

// discardedBytes bounds the large values that getVersion reads at once.
const discardedBytes = 8 << 20

// getVersion reads an entry for a caller that discards the value. Unless the version is cached, the store still
// copies the value. No request is charged for that memory, so r.discarded limits it.
func (r *Replica) getVersion(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	if r.cached != nil {
		if e, found := r.cached.GetCachedVersion(key); found {
			return e, nil
		}
	}
	expected := r.discarded.Expected(key)
	if err := r.discarded.Enter(ctx, expected); err != nil {
		return kv.Entry{}, err
	}
	defer r.discarded.Leave(expected)
	e, err := r.store.Get(ctx, key, dst)
	r.discarded.Record(key, len(e.Value))
	return e, err
}

// Recall reads entries from the local store for a coordinator that can use other replicas instead. If the store
// takes longer than [Patience], the results fail with kv.ErrUnavailable.
func (r *Replica) Recall(ctx context.Context, ops []kv.Op, results []kv.Result) {
	r.RecallWithin(ctx, ops, results, 0)
}

// RecallWithin reads entries like [Replica.Recall], but limits the total size of the values to room bytes; see
// peer.Call.Room.
func (r *Replica) RecallWithin(ctx context.Context, ops []kv.Op, results []kv.Result, room int) {
	if !r.stall.MayStall {
		r.Read(ctx, ops, results, room)
		return
	}
	if r.readCached(ops, results, room) {
		return
	}
	mine := slices.Clone(ops)
	found := make([]kv.Result, len(ops))
	for i := range mine {
		mine[i].Key = bytes.Clone(mine[i].Key)
	}
	if err := r.stall.Await(ctx, closed, func() { r.Read(ctx, mine, found, room) }); err != nil {
		kv.FailAll(results, fmt.Errorf("%s: %w", r.name, err))
		return
	}
	copy(results, found)
}
