package pebblekv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// indexes implements [derived.Index], [derived.KeyIndex] and [derived.Prefetcher] for a store.
type indexes struct{ *Store }

// If many entries have changed, reading all entries sequentially (a walk) is faster than looking up each
// changed one. A scan therefore tries a walk at intervals, and continues it as long as the saved lookups
// outweigh the cost of reading unchanged entries.
const (
	// lookupsPerWalk is the number of lookups between two attempts to read sequentially.
	lookupsPerWalk = 32
	// lookupCost is how many bytes of entries can be read in the time of one lookup.
	lookupCost = 2 << 10
	// maxWalkCredit is the most bytes that a walk reads without finding a change.
	maxWalkCredit = 16 * lookupCost
)

// CoveredSince implements [derived.Index].
func (x indexes) CoveredSince() (since uint64, ok bool) {
	e := x.now.Load().engine
	if e == nil {
		return 0, false
	}
	covered := e.periods.current.Load()
	return kv.Reading(covered.floor), e.sums.AnyBuilt() && covered.floor <= millisOf(math.MaxUint64)
}

// ScanSince implements [derived.Index].
func (x indexes) ScanSince(ctx context.Context, partition int, from, end []byte, since uint64, visit func(*kv.Entry) bool) error {
	return x.scanChanges(ctx, partition, from, &changeScan{end: end, since: since, visit: visit})
}

// ScanSinceOrVolatile implements [derived.Index].
func (x indexes) ScanSinceOrVolatile(ctx context.Context, partition int, from, end []byte, since uint64, visit func(*kv.Entry) bool) error {
	return x.scanChanges(ctx, partition, from, &changeScan{end: end, since: since, volatile: true, visit: visit})
}

func (s *Store) scanChanges(ctx context.Context, partition int, from []byte, scan *changeScan) error {
	if err := s.cfg.checkPartition(partition); err != nil {
		return err
	}
	scan.scanCursor = newScanCursor(partition, from, scan.end)
	visit := scan.visit
	// The cursor passes the entries that do not match, and so can be ahead of a claim. Another attempt goes back to resume.
	resume := scanCursor{next: slices.Clone(scan.next)}
	visitAndResume := func(e *kv.Entry) bool {
		resume.next = append(appendEntryKey(resume.next[:0], partition, e.Key), 0)
		resume.done = !visit(e)
		return !resume.done
	}
	return s.readBesideClaims(ctx, func(e *engine) error {
		if resume.done {
			return nil
		}
		scan.next = append(scan.next[:0], resume.next...)
		scan.done = false
		claims := e.claims.inRange(partition, scan.next[entryHeader:], scan.end)
		claims = slices.DeleteFunc(claims, func(c *waitingClaim) bool { return !scan.wants(&c.Entry) })
		return mergeClaims(claims, visitAndResume, func(visit func(*kv.Entry) bool) error {
			scan.visit = visit
			for scan.more() {
				if err := scan.advance(ctx, e); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// changeScan is the state of a scan for changed entries. It stays valid if the store is reopened.
type changeScan struct {
	scanCursor
	end      []byte
	since    uint64
	volatile bool
	visit    func(*kv.Entry) bool
}

func (s *changeScan) wants(e *kv.Entry) bool {
	return e.Version.Time >= s.since || (s.volatile && derived.Volatile(e))
}

// offer calls visit if the entry matches the scan's filter, and reports whether it matched.
func (s *changeScan) offer(e *kv.Entry) bool {
	wanted := s.wants(e)
	if wanted {
		s.done = !s.visit(e)
	}
	return wanted
}

// runs returns the parts of the index that have the wanted keys.
func (s *changeScan) runs(covered *coverage) (runs []*keyRun) {
	since := millisOf(s.since)
	for _, p := range covered.periods[covered.search(since):] {
		runs = append(runs, &keyRun{
			prefix: appendChangeKey(nil, p.start, s.partition, nil),
			upper:  appendChangeKey(nil, p.start, s.partition+1, nil),
			least:  uint64(max(0, since-p.start)),
		})
	}
	if s.volatile {
		span := volatileList.span(s.partition)
		runs = append(runs, &keyRun{prefix: span.Start, upper: span.End})
	}
	if len(s.end) > 0 {
		for _, run := range runs {
			run.upper = append(run.upper[:0], run.prefix...)
			run.upper = append(run.upper, s.end...)
		}
	}
	return runs
}

// advance continues the scan until it is done or its view of the index is older than scanAge.
func (s *changeScan) advance(ctx context.Context, e *engine) error {
	it, covered, err := e.viewIndex(ctx, s.partition, indexSpan)
	if err != nil {
		return err
	}
	defer e.meter.prompt.finish(it)
	if millisOf(s.since) < covered.floor {
		return derived.ErrNotCovered
	}
	taken := time.Now()
	keys := keyMerge{it: it, waiting: s.runs(covered)}
	lookups := len(keys.waiting) // The first seek in each run costs about as much as a lookup.
	for s.more() {
		if err := s.visitNext(ctx, e, &keys, lookupsPerWalk-lookups); err != nil {
			return err
		}
		if !s.more() {
			break
		}
		lookups = 0
		if err := cmp.Or(s.walk(ctx, e), ctx.Err()); err != nil {
			return err
		}
		if time.Since(taken) > scanAge {
			break
		}
	}
	return e.trusted()
}

// visitNext looks up the next count keys from the index, and visits the entries that match the filter.
func (s *changeScan) visitNext(ctx context.Context, e *engine, merge *keyMerge, count int) error {
	var keys [][]byte
	from := s.next[entryHeader:]
	for len(keys) < count {
		key, found, err := merge.seek(from)
		if err != nil {
			return e.indexError(err)
		}
		if !found {
			break
		}
		keys = append(keys, key)
		from = append(slices.Clip(key), 0)
	}
	prefetched := 0
	for i, key := range keys {
		if i == prefetched {
			prefetched += e.prefetchKeys(ctx, keys[i:], derived.LookUpValue, foregroundReads)
		}
		stored := appendEntryKey(nil, s.partition, key)
		if err := e.withEntry(ctx, s.partition, stored, func(entry *kv.Entry) { s.offer(entry) }); err != nil {
			return err
		}
		s.movePast(stored)
		if s.done {
			return nil
		}
	}
	s.done = len(keys) < count
	return nil
}

// walk reads entries sequentially, bypassing the index, for as long as enough of them match the filter.
func (s *changeScan) walk(ctx context.Context, e *engine) error {
	credit := int64(lookupCost)
	err := e.scanSome(ctx, &s.scanCursor, func(entry *kv.Entry) bool {
		if s.offer(entry) {
			credit = min(credit+lookupCost, maxWalkCredit)
		} else {
			credit -= sizeOf(entry)
		}
		return credit > 0 && !s.done
	})
	if credit <= 0 { // The walk gave up, so the scan continues through the index.
		s.done = false
	}
	return err
}

// viewIndex returns an iterator over a range of the change index, with the floor and periods that are valid for
// that iterator.
func (e *engine) viewIndex(ctx context.Context, partition int, keys pebble.KeyRange) (*pebble.Iterator, *coverage, error) {
	before := e.periods.current.Load()
	built := e.sums.Built(partition)
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: keys.Start, UpperBound: keys.End})
	if err != nil {
		return nil, nil, e.indexError(err)
	}
	after := e.periods.current.Load()
	err = cmp.Or(ctx.Err(), e.gate.Check(ctx, partition))
	if !built || after.resets != before.resets {
		err = cmp.Or(err, derived.ErrNotCovered)
	}
	if err != nil {
		_ = it.Close() // It has read nothing.
		return nil, nil, err
	}
	return it, after, nil
}

// indexError converts a failure to read an index to derived.ErrNotCovered, because the entries may still be
// readable. If the disk has failed, it returns that error instead.
func (e *engine) indexError(err error) error {
	return cmp.Or(e.trusted(), fmt.Errorf("%w: %s", derived.ErrNotCovered, plain(err)))
}

// withEntry calls use with the entry or waiting claim of the Pebble key stored, if there is one.
func (e *engine) withEntry(ctx context.Context, partition int, stored []byte, use func(*kv.Entry)) error {
	key := stored[entryHeader:]
	if c := e.claims.find(key); c != nil {
		if err := e.trusted(); err != nil {
			return err
		}
		use(new(c.entryFor(key)))
		return nil
	}
	return e.withStoredEntry(ctx, partition, stored, use)
}

// withStoredEntry is withEntry for Pebble's entry, which a waiting claim may hide.
func (e *engine) withStoredEntry(ctx context.Context, partition int, stored []byte, use func(*kv.Entry)) error {
	key := stored[entryHeader:]
	expected := e.largeReads.Expected(key)
	if err := e.largeReads.Enter(ctx, expected); err != nil {
		return err
	}
	defer e.largeReads.Leave(expected)
	e.cached.lookups.misses.Add(1)
	data, closer, err := e.lookUp(stored)
	if errors.Is(err, pebble.ErrNotFound) {
		return cmp.Or(e.gate.Check(ctx, partition), e.trusted()) // A damaged partition is closed before it is emptied.
	}
	if err != nil {
		return e.mapError("scan", err)
	}
	defer closer.Close()
	e.largeReads.Record(key, len(data))
	entry, err := kv.ParseEntry(data)
	if err != nil {
		return e.corrupt(err)
	}
	if err := e.trusted(); err != nil {
		return err
	}
	entry.Key = key
	use(&entry)
	return nil
}
