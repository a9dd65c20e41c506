package pebblekv

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

func keysFor(entries []kv.Entry, use derived.Use) func(int) ([]byte, derived.Use) {
	return func(i int) ([]byte, derived.Use) { return entries[i].Key, use }
}

// replacements returns newer entries with short values.
func replacements(entries []kv.Entry) []kv.Entry {
	return entriesOf(len(entries), func(i int) kv.Entry {
		return kv.Entry{Key: entries[i].Key, Value: []byte("new"), Version: kv.Version{Time: entries[i].Version.Time + 1, Node: 1}}
	})
}

func TestCallsOnUncachedKeysOverlapTheirReads(t *testing.T) {
	t.Parallel()
	const keys = 100
	visitAll := func(*kv.Entry) bool { return true }
	for name, test := range map[string]struct {
		partitions, inFlight int
		call                 func(s *coldStore) error
	}{
		"values": {keys, foregroundReads, func(s *coldStore) error {
			indexes{s.Store}.Prefetch(s.t.Context(), keys, math.MaxInt, keysFor(s.entries, derived.GetValue))
			for _, e := range s.entries {
				if got, err := s.Get(s.t.Context(), e.Key, nil); err != nil || !slices.Equal(got.Value, e.Value) {
					return errors.Join(errors.New("wrong value"), err)
				}
			}
			return nil
		}},
		"a large write": {keys, foregroundReads, func(s *coldStore) error { return s.Apply(s.t.Context(), replacements(s.entries), nil) }},
		"a small write": {keys, 5, func(s *coldStore) error { return s.Apply(s.t.Context(), replacements(s.entries[:5]), nil) }},
		"a purge": {keys, backgroundReads, func(s *coldStore) error {
			s.purge(s.entries)
			return nil
		}},
		"expiry": {keys, backgroundReads, func(s *coldStore) error {
			_, err := s.Expire(s.t.Context(), coldExpiry, keys)
			return err
		}},
		"changes": {1, lookupsPerWalk / 2, func(s *coldStore) error {
			since, _ := indexes{s.Store}.CoveredSince()
			return indexes{s.Store}.ScanSince(s.t.Context(), 0, nil, nil, since, visitAll)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openCold(t, test.partitions, coldEntries(keys))
			s.disk.holdUntil(test.inFlight)
			must(t, test.call(s))
			if most := s.disk.mostInFlight(); most < test.inFlight || most > max(test.inFlight, foregroundReads) {
				t.Errorf("at most %d reads were in flight, want %d", most, test.inFlight)
			}
			if reads := s.disk.reads.Load(); reads > keys {
				t.Errorf("%d entries took %d reads", keys, reads)
			}
		})
	}
}

func TestScanOfTombstonesOverlapsItsReads(t *testing.T) {
	t.Parallel()
	entries := coldEntries(400)
	var deleted []kv.Entry
	for i := 0; i < len(entries); i += 10 {
		entries[i] = deletionOf(entries[i])
		deleted = append(deleted, entries[i])
	}
	s := openCold(t, 1, entries)
	s.disk.holdUntil(backgroundReads)
	visited := 0
	_, err := indexes{s.Store}.ScanTombstones(t.Context(), 0, nil, coldExpiry+1, func(*kv.Entry) bool {
		visited++
		return true
	})
	if most := s.disk.mostInFlight(); err != nil || visited != len(deleted) || most != backgroundReads {
		t.Errorf("visited %d of %d tombstones with %d reads in flight: %v", visited, len(deleted), most, err)
	}
}

func TestWritesOfSingleKeysOverlapTheirReads(t *testing.T) {
	t.Parallel()
	const writers = 20
	s := openCold(t, 100, coldEntries(writers))
	s.disk.holdUntil(writers)
	var writing sync.WaitGroup
	for _, e := range replacements(s.entries) {
		writing.Go(func() {
			if err := s.Apply(t.Context(), []kv.Entry{e}, nil); err != nil {
				t.Error(err)
			}
		})
	}
	writing.Wait()
	if stats := s.engine.diskStats(); stats.EntryHits != 0 || stats.EntryMisses != writers {
		t.Errorf("the cache reports %d hits and %d misses, want only %d misses", stats.EntryHits, stats.EntryMisses, writers)
	}
}

func TestExpiryThatWaitsForTheDiskDelaysNoWrite(t *testing.T) {
	t.Parallel()
	s := openCold(t, 100, coldEntries(100))
	s.disk.holdUntil(1 << 30)
	swept := make(chan int)
	go func() {
		count, _ := s.Expire(t.Context(), coldExpiry, len(s.entries))
		swept <- count
	}()
	awaitTrue(t, "the reads of the sweep", func() bool { return s.disk.mostInFlight() > 0 })
	free := 0
	for _, e := range s.entries {
		if parts := &s.engine.stripes[s.engine.stripe(e.Key)].parts; parts.TryAcquire(allParts) {
			parts.Release(allParts)
			free++
		}
	}
	if want := len(s.entries) - 2*backgroundReads; free < want { // Keys may share a lock.
		t.Errorf("%d keys can be written during the sweep's reads, want at least %d", free, want)
	}
	s.disk.release()
	if count := <-swept; count != len(s.entries) {
		t.Errorf("%d of %d entries were swept", count, len(s.entries))
	}
}

func TestHangingDiskHoldsALimitedNumberOfReads(t *testing.T) {
	t.Parallel()
	const calls, keysEach = 8, 50
	s := openCold(t, 100, coldEntries(calls*keysEach))
	s.disk.holdUntil(1 << 30)
	ctx, cancel := context.WithCancel(t.Context())
	var calling sync.WaitGroup
	for entries := range slices.Chunk(s.entries, keysEach) {
		calling.Go(func() { indexes{s.Store}.Prefetch(ctx, keysEach, math.MaxInt, keysFor(entries, derived.GetValue)) })
	}
	const want = prefetchHelpers + calls
	awaitTrue(t, "all reads that may start", func() bool { return s.disk.mostInFlight() >= want })
	cancel()
	s.disk.release()
	calling.Wait()
	if reads := s.disk.reads.Load(); reads != want {
		t.Errorf("the cancelled calls have made %d reads, want the %d that were in flight", reads, want)
	}
}

func TestWindowOfUnknownLargeValuesIsLimitedByBytes(t *testing.T) {
	t.Parallel()
	const largeValue = 2 << 20
	entries := coldEntries(2000)
	large := entries[:12]
	for i := range large {
		large[i].Value = make([]byte, largeValue)
	}
	s := openCold(t, kv.DefaultPartitions, entries)
	for _, e := range large {
		s.engine.largeReads.Record(e.Key, 0) // A restart forgets the sizes.
	}
	if _, covered := s.engine.planWindow(len(large), keysFor(large, derived.GetValue)); covered*largeValue > int(s.cfg.largeBytes()) {
		t.Errorf("a window has %d values of 2 MiB, which is more than the gate admits", covered)
	}
}

func TestPrefetchSkipsKeysThatWouldWaitForLargeReads(t *testing.T) {
	t.Parallel()
	s := openCold(t, 100, coldEntries(2))
	gate := s.engine.largeReads
	gate.Record(s.entries[0].Key, 1<<20)
	must(t, gate.Enter(t.Context(), int(s.cfg.largeBytes())))
	defer gate.Leave(int(s.cfg.largeBytes()))
	indexes{s.Store}.Prefetch(t.Context(), len(s.entries), math.MaxInt, keysFor(s.entries, derived.GetValue))
	if reads := s.disk.reads.Load(); reads != 1 {
		t.Errorf("%d entries were read, want only the small one", reads)
	}
}

func TestFailedPrefetchLeavesTheErrorToTheRead(t *testing.T) {
	t.Parallel()
	s := openCold(t, 100, coldEntries(20))
	s.disk.failing.Store(true)
	indexes{s.Store}.Prefetch(t.Context(), len(s.entries), math.MaxInt, keysFor(s.entries, derived.GetValue))
	if _, err := s.Get(t.Context(), s.entries[0].Key, nil); !errors.Is(err, kv.ErrUnavailable) {
		t.Errorf("Get from a failing disk = %v, want ErrUnavailable", err)
	}
	s.disk.failing.Store(false)
	if _, err := s.Get(t.Context(), s.entries[1].Key, nil); err != nil {
		t.Errorf("Get after the failure = %v", err)
	}
}

func TestOnlyDenseWritesReadAhead(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		every      int
		readsAhead bool
	}{"all keys": {1, true}, "every tenth key": {10, false}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openCold(t, 1, coldEntries(300))
			var replaced []kv.Entry
			for i := 0; i < len(s.entries); i += test.every {
				replaced = append(replaced, s.entries[i])
			}
			if !test.readsAhead {
				replaced = replaced[:denseRun-1] // So few are neither probed nor timed.
				s.engine.waits.score.Store(slowWeight)
			}
			s.apply(replacements(replaced))
			if got := s.disk.readAheads.Load(); got > 0 != test.readsAhead {
				t.Errorf("the write has read ahead %d times", got)
			}
			if most := s.disk.mostInFlight(); most != 1 {
				t.Errorf("%d reads were in flight, want one at a time", most)
			}
		})
	}
}

func TestFastLookupsStartNoGoroutines(t *testing.T) {
	t.Parallel()
	s := openCold(t, 100, coldEntries(probedWindow-1))
	s.engine.waits.score.Store(0)
	var asked atomic.Int64
	indexes{s.Store}.Prefetch(t.Context(), len(s.entries), math.MaxInt, func(i int) ([]byte, derived.Use) {
		asked.Add(1)
		return s.entries[i].Key, derived.GetValue
	})
	if asked.Load() > 0 {
		t.Errorf("the store has looked at %d keys although its lookups are fast", asked.Load())
	}
}

func TestPrefetchStopsAtTheCallersBytes(t *testing.T) {
	t.Parallel()
	const (
		largeValue = 250_000
		pageBytes  = 1 << 20
		large      = 30
	)
	for name, test := range map[string]struct{ keys, firstKey, want int }{
		"only large values":        {large, 0, 5},
		"large among small values": {2000, 0, 5},
		"small among large values": {2 * large, large, large},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			entries := coldEntries(test.keys)
			for i := range large {
				entries[i].Value = make([]byte, largeValue)
			}
			s := openCold(t, kv.DefaultPartitions, entries)
			for _, e := range entries {
				s.engine.largeReads.Record(e.Key, 0) // A restart forgets the sizes.
			}
			for _, use := range []derived.Use{derived.LookUpValue, derived.LookUpSize} {
				s.engine.waits.score.Store(maxScore)
				covered := indexes{s.Store}.Prefetch(t.Context(), large, pageBytes, keysFor(entries[test.firstKey:], use))
				if covered != test.want {
					t.Errorf("the prefetch for the use %d covers %d keys, want %d", use, covered, test.want)
				}
			}
		})
	}
}
