package pebblekv

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// A network volume takes about a millisecond for a read, but serves many at once. So before a call works through its keys
// one by one, it reads them into the caches concurrently:
//
//  1. It does so only while lookups wait for the disk. Otherwise the goroutines would cost more than they save.
//  2. It holds no lock but a read lock on the key that it is reading, and ignores errors. The call then runs unchanged.
//  3. It reads a window of keys at a time, so that the caches still have them when they are used.
//  4. The calls share a limited number of goroutines. A call that gets none reads by itself, and waits for no other.
//  5. Values that may be large pass the gate for large reads. They are skipped if it is full, because they may also be small.
//  6. A caller that will stop after some bytes of values gets no more than about those. Sizes are unknown beforehand, so
//     the window is read in waves. The first assumes cautious sizes, and the others the largest size that has been found.
const (
	// windowKeys is the most keys of a window for reads. Writers keep only versions, so they take a whole piece.
	windowKeys = 128
	// prefetchHelpers is how many goroutines all calls may start together.
	prefetchHelpers = 128
	// These are the reads in flight for one call. Background work keeps the disk's queue short, because clients wait in it too.
	foregroundReads = 32
	backgroundReads = 4
	// probedWindow is the size from which a window times its own first lookups, because fast ones of other calls may hide its need.
	probedWindow = 16
	// visitedBytes is the budget for the values of a scan, whose visitor usually stops after a page of that size.
	visitedBytes = 1 << 20
)

var _ derived.Prefetcher = indexes{}

// Prefetch implements [derived.Prefetcher].
func (x indexes) Prefetch(ctx context.Context, count, valueBytes int, key func(int) ([]byte, derived.Use)) (covered int) {
	count = min(count, windowKeys)
	e := x.now.Load().engine
	if count < 2 || e == nil || !e.users.enter() {
		return count
	}
	defer e.users.leave()
	return e.prefetch(ctx, count, valueBytes, key, foregroundReads)
}

// prefetchKeys prefetches the first of some keys that the store itself will look up, and returns how many they are.
func (e *engine) prefetchKeys(ctx context.Context, keys [][]byte, use derived.Use, inFlight int) (covered int) {
	if len(keys) < 2 {
		return len(keys)
	}
	return e.prefetch(ctx, len(keys), visitedBytes, func(i int) ([]byte, derived.Use) { return keys[i], use }, inFlight)
}

// prefetchPiece prepares the lookups of a writer, which has not locked its keys yet. places are sorted.
func (w *work) prefetchPiece(ctx context.Context, places []place, inFlight int) {
	w.dense = w.isDense(places)
	if w.dense || !w.mayPrefetch(len(places)) {
		return
	}
	for done := 0; done < len(places); {
		rest := places[done:]
		done += w.prefetch(ctx, len(rest), math.MaxInt, func(i int) ([]byte, derived.Use) { return rest[i].key(), derived.Replace }, inFlight)
	}
}

func (e *engine) mayPrefetch(keys int) bool { return keys >= probedWindow || e.waits.areCommon() }

// prefetch reads one window of keys, or those that reach valueBytes, and returns how many keys that covers.
func (e *engine) prefetch(ctx context.Context, count, valueBytes int, key func(int) ([]byte, derived.Use), inFlight int) (covered int) {
	if !e.mayPrefetch(count) {
		return count
	}
	if !e.waits.areCommon() && !e.firstLookupsWait(ctx, key) {
		return count
	}
	loads, covered := e.planWindow(count, key)
	largest := 0
	for len(loads) > 0 && ctx.Err() == nil {
		wave := loads[:waveLen(loads, valueBytes, largest)]
		read := e.warmAll(ctx, wave, valueBytes, inFlight)
		for _, l := range wave[:read] {
			valueBytes -= l.valueBytes
			largest = max(largest, l.valueBytes)
		}
		loads = loads[read:]
		if valueBytes <= 0 && len(loads) > 0 {
			return loads[0].index
		}
	}
	return covered
}

// waveLen returns how many of the first loads are expected to reach valueBytes. largest is the size of the largest
// value that has been found, or 0.
func waveLen(loads []keyLoad, valueBytes, largest int) int {
	for i, l := range loads {
		if l.use.CountsValue() {
			valueBytes -= cmp.Or(largest, l.bytes)
		}
		if valueBytes <= 0 {
			return i + 1
		}
	}
	return len(loads)
}

// warmAll reads the first loads concurrently, and starts no more once their values have reached valueBytes. It returns how
// many it has read, which is at least one unless ctx is done.
func (e *engine) warmAll(ctx context.Context, loads []keyLoad, valueBytes, inFlight int) (read int) {
	var started, found atomic.Int64
	run := func() {
		for ctx.Err() == nil && found.Load() < int64(max(1, valueBytes)) {
			i := int(started.Add(1)) - 1
			if i >= len(loads) {
				return
			}
			e.warm(ctx, &loads[i])
			found.Add(int64(loads[i].valueBytes))
		}
	}
	var helpers sync.WaitGroup
	for range min(inFlight, len(loads)) - 1 {
		if !e.helpers.TryAcquire(1) {
			break
		}
		helpers.Go(func() {
			defer e.helpers.Release(1)
			run()
		})
	}
	run()
	helpers.Wait()
	return min(int(started.Load()), len(loads))
}

// firstLookupsWait reads the first two keys in turn, and reports whether both have waited for the disk.
func (e *engine) firstLookupsWait(ctx context.Context, key func(int) ([]byte, derived.Use)) bool {
	for i := range 2 {
		loads, _ := e.planWindow(1, func(int) ([]byte, derived.Use) { return key(i) })
		if len(loads) == 0 {
			return false
		}
		before := e.waits.count.Load()
		e.warm(ctx, &loads[0])
		if e.waits.count.Load() == before {
			return false
		}
	}
	return true
}

// keyLoad is a key that is missing from the entry cache.
type keyLoad struct {
	index      int // its position among the caller's keys
	key        []byte
	use        derived.Use
	partition  int
	bytes      int // a cautious estimate of its entry's size
	valueBytes int // the size of the value that was read, if the caller counts that
}

// planWindow returns the uncached ones among the first keys, and how many keys that covers.
func (e *engine) planWindow(count int, key func(int) ([]byte, derived.Use)) (loads []keyLoad, covered int) {
	room := scratches.Get().(*scratch)
	defer scratches.Put(room)
	total := e.ledger.load()
	bytesLeft := int(e.largeBytes() / 2)
	for i := range count {
		l := keyLoad{index: i}
		l.key, l.use = key(i)
		if e.isCached(l.key, l.use, &room.row) || e.claims.find(l.key) != nil {
			continue
		}
		l.partition = kv.Partition(l.key, e.partitions)
		l.bytes = e.cautiousSize(&l, total)
		bytesLeft -= l.bytes
		if bytesLeft < 0 && len(loads) > 0 {
			return loads, i
		}
		loads = append(loads, l)
	}
	if len(loads) == 1 && loads[0].use != derived.Replace && count > 1 { // One read has nothing to overlap.
		return nil, count
	}
	return loads, count
}

// isCached takes no lock, so the answer may be outdated.
func (e *engine) isCached(key []byte, use derived.Use, buffer *[maxRow]byte) (found bool) {
	if use.NeedsValue() {
		_, found = e.cached.entry(key, buffer)
	} else {
		_, found = e.cached.head(key, buffer)
	}
	return found || e.cached.absent.has(key)
}

// cautiousSize estimates the size of an entry, which shows only once it is in memory. It assumes that the other entries of
// the partition have the store's average size, and that this one has all the remaining bytes.
func (e *engine) cautiousSize(l *keyLoad, total counts) int {
	if known := e.largeReads.Expected(l.key); known > 0 {
		return known
	}
	average := total.bytes / max(1, total.entries)
	partition, isBuilt := e.sums.Summary(l.partition)
	if !isBuilt {
		return int(average)
	}
	return int(min(e.largeBytes(), max(average, partition.Bytes-(partition.Entries-1)*average)))
}

// warm reads one entry as its caller will. For a get or a write, it adds the result to the entry cache.
func (e *engine) warm(ctx context.Context, l *keyLoad) {
	keeps := !l.use.IsLookUp()
	if keeps {
		parts, err := e.readLock(ctx, l.key)
		if err != nil {
			return
		}
		defer parts.Release(1)
	}
	weight := budget.GateWeight(l.bytes)
	if e.gate.Check(ctx, l.partition) != nil || !e.largeReads.TryEnter(weight) {
		return
	}
	defer e.largeReads.Leave(weight)
	room := scratches.Get().(*scratch)
	defer scratches.Put(room)
	room.key = appendEntryKey(room.key[:0], l.partition, l.key)
	lookUp := e.lookUp
	if l.use == derived.Replace {
		lookUp = e.lookUpFiltered
	}
	data, closer, err := lookUp(room.key)
	if keeps && errors.Is(err, pebble.ErrNotFound) {
		e.cached.absent.add(l.key)
		e.countPrefetched(l, &room.row)
	}
	if err != nil {
		return
	}
	defer closer.Close()
	e.largeReads.Record(l.key, len(data))
	entry, err := kv.ParseEntry(data)
	if err != nil {
		return
	}
	if l.use.CountsValue() {
		l.valueBytes = len(entry.Value)
	}
	if !keeps {
		return
	}
	entry.Key = l.key
	if l.use == derived.Replace {
		data = nil // The value is about to be replaced.
	}
	e.cached.put(&entry, data, &room.row)
	e.countPrefetched(l, &room.row)
}

// countPrefetched makes the caller's lookup count as a miss, if the cache will answer it.
func (e *engine) countPrefetched(l *keyLoad, buffer *[maxRow]byte) {
	if e.isCached(l.key, l.use, buffer) {
		e.cached.lookups.prefetched.Add(1)
	}
}
