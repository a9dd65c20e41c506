package pebblekv

import (
	"bytes"
	"context"
	"encoding/binary"
	"math"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/kv"
)

// sweepPiece is the maximum number of expired entries that one batch turns into tombstones.
const sweepPiece = 256

// sweeper tracks the position of Expire in the expiry index.
type sweeper struct {
	mu sync.Mutex // serializes calls of Expire

	fromMu sync.Mutex // guards all below
	// from is a lower bound of all keys in the expiry index. Iterators start there, to skip the keys that
	// earlier sweeps have deleted.
	from []byte
	// added is the smallest index key added since begin, or nil. The current sweep may have missed it, so from
	// must not advance past it.
	added []byte
}

// lower records that key was added to the expiry index, and lowers the bound if necessary.
func (s *sweeper) lower(key []byte) {
	s.fromMu.Lock()
	defer s.fromMu.Unlock()
	if bytes.Compare(key, s.from) < 0 {
		s.from = bytes.Clone(key)
	}
	if s.added == nil || bytes.Compare(key, s.added) < 0 {
		s.added = bytes.Clone(key)
	}
}

// bound returns the key at which a scan of the expiry index can start.
func (s *sweeper) bound() []byte {
	s.fromMu.Lock()
	defer s.fromMu.Unlock()
	if s.from == nil {
		return []byte{prefixExpiry}
	}
	return s.from // The slice is never modified in place.
}

// begin starts a sweep, and returns the index key to start at.
func (s *sweeper) begin() []byte {
	s.fromMu.Lock()
	s.added = nil
	s.fromMu.Unlock()
	return s.bound()
}

// end finishes a sweep whose last removed index key was key. It advances the bound past that key, but not past
// any key added since begin.
func (s *sweeper) end(key []byte) {
	s.fromMu.Lock()
	defer s.fromMu.Unlock()
	s.from = append(bytes.Clone(key), 0)
	if s.added != nil && bytes.Compare(s.added, s.from) < 0 {
		s.from = s.added
	}
}

// stageExpiry adds the expiry index updates for replacing old with now to batch. Either entry may be nil. It
// returns the index key that it adds, if any.
func stageExpiry(batch *pebble.Batch, partition int, old *head, now *kv.Entry) (added []byte, err error) {
	indexed := func(e *kv.Entry) bool { return e != nil && !e.Deleted && e.Expires != 0 }
	if old != nil && indexed(&old.Entry) && (!indexed(now) || old.Expires != now.Expires) {
		if err := batch.Delete(expiryKey(old.Expires, partition, old.Key), nil); err != nil {
			return nil, err
		}
	}
	if indexed(now) {
		added = expiryKey(now.Expires, partition, now.Key)
		size := binary.AppendUvarint(nil, uint64(len(now.Key)+len(now.Value)))
		return added, batch.Set(added, size, nil)
	}
	return nil, nil
}

// Stats implements [kv.Counter]. Its cost grows with the number of expired entries that [Store.Expire] has not
// yet turned into tombstones. While the disk is failing, and after Close, it returns its last successful
// result.
func (s *Store) Stats(now int64) kv.Stats {
	var st kv.Stats
	err := s.readBesideClaims(context.Background(), func(e *engine) (err error) {
		st, err = e.stats(now)
		return err
	})
	s.last.mu.Lock()
	defer s.last.mu.Unlock()
	if err == nil {
		s.last.stats = st
	}
	return s.last.stats
}

// lastStats caches the last successful result of Stats.
type lastStats struct {
	mu    sync.Mutex // guards stats
	stats kv.Stats
}

func (e *engine) stats(now int64) (kv.Stats, error) {
	sum := e.visibleCounts()
	it, err := e.expired(e.sweep.bound(), now)
	if err != nil {
		return kv.Stats{}, err
	}
	defer e.meter.prompt.finish(it)
	for ok := it.First(); ok; ok = it.Next() {
		if _, _, key, _ := parseExpiryKey(it.Key()); e.claims.find(key) != nil { // A claim does not expire.
			continue
		}
		size, _ := binary.Uvarint(it.Value())
		sum.keys--
		sum.bytes -= int64(size)
	}
	if err := it.Error(); err != nil {
		return kv.Stats{}, e.mapError("count", err)
	}
	return kv.Stats{
		Keys: sum.keys, Bytes: sum.bytes, Entries: sum.entries,
		Resident: int64(e.db.Metrics().DiskSpaceUsage()),
	}, nil
}

// expired returns an iterator over the expiry index, starting at from, for the entries that have expired by
// now.
func (e *engine) expired(from []byte, now int64) (*pebble.Iterator, error) {
	bound := []byte{prefixExpiry + 1}
	if now < math.MaxInt64 {
		bound = appendExpiryTime(nil, now+1)
	}
	if bytes.Compare(from, bound) > 0 {
		from = bound
	}
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: bound})
	if err != nil {
		return nil, e.mapError("read the expiry index", err)
	}
	return it, nil
}

// Expire implements [kv.Expirer]. It finds expired entries through an index, so it is cheap if there are none.
func (s *Store) Expire(ctx context.Context, now int64, budget int) (swept int, err error) {
	err = s.useBesideClaims(ctx, func(e *engine) (err error) {
		swept, err = e.expire(ctx, now, budget)
		return err
	})
	return swept, err
}

func (e *engine) expire(ctx context.Context, now int64, budget int) (int, error) {
	if e.readOnly || e.placement.refusal() != nil {
		return 0, nil
	}
	e.sweep.mu.Lock()
	defer e.sweep.mu.Unlock()
	swept := 0
	for budget > 0 {
		if err := ctx.Err(); err != nil {
			return swept, err
		}
		due, err := e.due(now, min(budget, sweepPiece))
		if err != nil || len(due) == 0 {
			return swept, err
		}
		budget -= len(due)
		// Only the last batch is synced, which also makes the earlier ones durable.
		last := budget == 0 || len(due) < sweepPiece
		n, err := e.sweepKeys(ctx, due, now, last && !e.noSync)
		if err != nil {
			return swept, err
		}
		e.sweep.end(due[len(due)-1])
		swept += n
		if last {
			break
		}
	}
	return swept, nil
}

// due returns a limited number of expiry index keys whose time has passed, earliest first.
func (e *engine) due(now int64, most int) ([][]byte, error) {
	it, err := e.expired(e.sweep.begin(), now)
	if err != nil {
		return nil, err
	}
	defer e.meter.prompt.finish(it)
	var due [][]byte
	for ok := it.First(); ok && len(due) < most; ok = it.Next() {
		due = append(due, bytes.Clone(it.Key()))
	}
	if err := it.Error(); err != nil {
		return nil, e.mapError("read the expiry index", err)
	}
	return due, e.trusted()
}

// sweepKeys replaces the entries named by the given expiry index keys with tombstones, unless they were deleted
// or got a new expiry meanwhile. It returns the number replaced.
func (e *engine) sweepKeys(ctx context.Context, due [][]byte, now int64, sync bool) (int, error) {
	w := works.Get().(*work)
	defer w.release()
	w.engine = e
	w.entries = make([]kv.Entry, len(due))
	for i, d := range due {
		_, _, key, err := parseExpiryKey(d)
		if err != nil {
			return 0, e.corrupt(err)
		}
		w.entries[i].Key = key
	}
	w.place()
	w.prefetchPiece(ctx, w.places, backgroundReads)
	w.lock(w.places)
	defer w.unlock()
	w.begin(len(due))
	defer w.closeBatch()
	swept := 0
	err := w.reading(func() (err error) {
		swept, err = w.sweepEach(due, now)
		return err
	})
	if err != nil {
		return 0, err
	}
	if err := w.commit(sync); err != nil {
		return 0, err
	}
	return swept, nil
}

func (w *work) sweepEach(due [][]byte, now int64) (swept int, err error) {
	const timeBytes = expiryHeader - partitionSize
	byKey := func(a, b []byte) int { return bytes.Compare(a[timeBytes:], b[timeBytes:]) }
	for _, d := range slices.SortedFunc(slices.Values(due), byKey) { // Memtable inserts are faster in key order.
		did, err := w.sweepKey(d, now)
		if err != nil {
			return 0, err
		}
		if did {
			swept++
		}
	}
	return swept, nil
}

func (w *work) sweepKey(indexed []byte, now int64) (bool, error) {
	expires, partition, key, err := parseExpiryKey(indexed)
	if err != nil {
		return false, w.corrupt(err)
	}
	w.key = appendEntryKey(w.key[:0], partition, key)
	old, err := w.held()
	if err != nil {
		return false, err
	}
	if old == nil || old.Deleted || old.Expires != expires {
		// The index key is stale. A write has already deleted it, but a recount may have added it again.
		return false, w.batch.Delete(indexed, nil)
	}
	if c := w.claims.find(key); c != nil {
		return false, w.stageSettling(c) // That also removes the hidden entry from the index.
	}
	if old.Live(now) {
		return false, nil
	}
	tombstone := kv.Entry{Key: key, Version: old.Version, Expires: old.Expires, Deleted: true}
	return true, w.stage(partition, old, &tombstone)
}
