package pebblekv

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// Two stores get the same calls. Only one lets claims wait, and only that one crashes, fills up and is damaged.
func TestWaitingClaimsChangeNoResult(t *testing.T) {
	t.Parallel()
	seeds := testenv.Scale[uint64](6, 200)
	if raceEnabled || testing.Short() {
		seeds = 2
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			h := &claimHistory{t: t, rnd: rand.New(rand.NewPCG(seed, 3)), fs: vfs.NewCrashableMem(), clock: kv.Reading(time.Now().UnixMilli())}
			h.plain = mustOpen(t, crashConfig(vfs.NewMem()))
			defer h.plain.Close()
			h.plain.Observe(&h.observed[0])
			h.open()
			defer func() { must(t, h.s.Close()) }()
			events := []func(){h.apply, h.apply, h.purge, h.expire, h.upkeep, h.upkeep, h.flush, h.prune, h.verify}
			faults := []func(){h.crash, h.crash, h.restart, h.drop, h.fillDisk, h.damagePartition, h.damageRecords, h.crashAndDamageRecords}
			waited := 0
			for range 100 {
				h.apply()
				waited += len(waitingKeys(h.s))
				events[h.rnd.IntN(len(events))]()
				h.compare()
				if h.rnd.IntN(4) == 0 {
					faults[h.rnd.IntN(len(faults))]()
					h.observed[1].sum.Store(h.observed[0].sum.Load()) // The observer has only learned that partitions have changed.
					h.compare()
				}
			}
			if waited < 300 {
				t.Errorf("only %d claims have waited", waited)
			}
		})
	}
}

type claimHistory struct {
	t     *testing.T
	rnd   *rand.Rand
	fs    *vfs.MemFS
	quota quota
	clock uint64

	plain, s *Store
	observed [2]changeSum // of plain and of s
}

// changeSum is an observer that adds up a hash of the entries that it has been told about.
type changeSum struct{ sum atomic.Int64 }

func (c *changeSum) Changed(key []byte, version kv.Version, expires int64, delta int) {
	c.sum.Add(int64(delta) * int64(kv.Partition(fmt.Append(nil, key, version, expires), math.MaxInt32)))
}
func (*changeSum) Begin(int)     {}
func (*changeSum) End(int, bool) {}

const historyKeys = 60

func (h *claimHistory) key() []byte { return fmt.Append(nil, h.rnd.IntN(historyKeys)) }

func (h *claimHistory) engine() *engine { return h.s.now.Load().engine }

func (h *claimHistory) config() config {
	cfg := sharingConfig(errorfs.Wrap(h.fs, &h.quota))
	cfg.manualCompactions = true // The tables that are to be damaged must stay.
	return cfg
}

func (h *claimHistory) open() {
	h.s = openWaiting(h.t, h.config())
	h.s.Observe(&h.observed[1])
}

// both makes a call on both stores, and requires the same result.
func (h *claimHistory) both(call func(s *Store) (any, error)) {
	h.t.Helper()
	want, err := call(h.plain)
	must(h.t, err)
	got, err := call(h.s)
	must(h.t, err)
	if fmt.Sprint(got) != fmt.Sprint(want) {
		h.t.Fatalf("got %v\nwant %v", got, want)
	}
}

func (h *claimHistory) entry() kv.Entry {
	h.clock += 2
	e := kv.Entry{Value: fmt.Append(nil, h.clock, strings.Repeat("v", h.rnd.IntN(100)))}
	switch h.rnd.IntN(8) {
	case 0:
		e = kv.Entry{Deleted: true}
	case 1, 2:
		e.Expires = testNow + h.rnd.Int64N(5) - 2
	case 3:
		e = *claim.Released(&e)
	default:
		e = (&claim.Claim{Entry: e}).Stored()
	}
	e.Key = h.key()
	e.Version = kv.Version{Time: h.clock - h.rnd.Uint64N(1<<h.rnd.IntN(9)), Node: h.clock}
	return e
}

func (h *claimHistory) apply() {
	count := 1 + h.rnd.IntN(12)
	if h.rnd.IntN(20) == 0 {
		count = 3 * leastShare
	}
	entries := entriesOf(count, func(int) kv.Entry { return h.entry() })
	h.both(func(s *Store) (any, error) {
		done := make([]kv.Applied, count)
		return done, s.Apply(h.t.Context(), entries, done)
	})
}

// held returns the entries that a partition should have.
func (h *claimHistory) held(partition int) (entries []kv.Entry) {
	must(h.t, h.plain.Scan(h.t.Context(), partition, nil, func(e *kv.Entry) bool {
		entries = append(entries, *e)
		entries[len(entries)-1].Key = slices.Clone(e.Key)
		entries[len(entries)-1].Value = slices.Clone(e.Value)
		return true
	}))
	return entries
}

func (h *claimHistory) partition() int { return h.rnd.IntN(h.s.cfg.partitions) }

func (h *claimHistory) purge() {
	var refs []kv.Ref
	for _, e := range h.held(h.partition()) {
		refs = append(refs, kv.Ref{Key: e.Key, Version: e.Version})
	}
	h.both(func(s *Store) (any, error) {
		purged := make([]bool, len(refs))
		return purged, s.Purge(h.t.Context(), refs, purged)
	})
}

func (h *claimHistory) drop() {
	partition := h.partition()
	large := wideEntry(0, minDropBytes)
	for n := 1; kv.Partition(large.Key, h.s.cfg.partitions) != partition; n++ {
		large.Key = fmt.Append(nil, "large ", n)
	}
	h.both(func(s *Store) (any, error) {
		return nil, errors.Join(put(s, large), dropper{s}.DropPartitions(h.t.Context(), []int{partition}))
	})
}

func (h *claimHistory) expire() {
	now := testNow + h.rnd.Int64N(3) - 2
	h.both(func(s *Store) (any, error) { return s.Expire(h.t.Context(), now, 1000) })
}

func (h *claimHistory) upkeep() {
	for range 1 + h.rnd.IntN(claimRounds) {
		must(h.t, h.engine().settleOldClaims())
	}
}

func (h *claimHistory) flush() { must(h.t, h.engine().db.Flush()) }

// prune checks every record of the key index.
func (h *claimHistory) prune() {
	all := map[int]bool{}
	for p := range h.s.cfg.partitions {
		all[p] = true
	}
	_, err := h.engine().pruneSlice(keyIndexSpan, all)
	must(h.t, err)
}

// verify runs the background check, which must find Pebble's records consistent beside the claims.
func (h *claimHistory) verify() {
	e := h.engine()
	for p := range e.partitions {
		before, _ := e.sums.Summary(p)
		_, err := e.summarize(h.t.Context(), p, p+1, nil)
		must(h.t, err)
		if after, _ := e.sums.Summary(p); !before.Describes(&after) {
			h.t.Fatalf("the summary of partition %d was\n%+v, but its entries have\n%+v", p, before, after)
		}
	}
	if sum, _ := e.sumOfSummaries(); sum != e.ledger.load() {
		h.t.Fatalf("the ledger has %+v, and the summaries %+v", e.ledger.load(), sum)
	}
}

func (h *claimHistory) cutPower() {
	cut := vfs.CrashCloneCfg{UnsyncedDataPercent: h.rnd.IntN(3) * 50, RNG: rand.New(rand.NewPCG(h.rnd.Uint64(), 0))}
	h.fs = h.fs.CrashClone(cut)
	must(h.t, h.s.Close())
}

func (h *claimHistory) crash() {
	h.cutPower()
	h.open()
}

func (h *claimHistory) restart() {
	must(h.t, h.s.Close())
	h.open()
}

// fillDisk crashes, and compares the stores while the claims cannot settle.
func (h *claimHistory) fillDisk() {
	waiting := waitingKeys(h.s)
	h.cutPower()
	h.quota.used.Store(true)
	h.open()
	if got := waitingKeys(h.s); !h.engine().readOnly || len(got) < len(waiting) {
		h.t.Fatalf("the claims of %q have waited, and now those of %q do; read-only: %t", waiting, got, h.engine().readOnly)
	}
	h.compare()
	h.quota.used.Store(false)
	await(h.t, 2*time.Minute, "reopening for writing", func() error {
		return h.s.useBesideClaims(h.t.Context(), (*engine).writable)
	})
}

// damagePartition refills a partition from the files that were set aside, so those must have its claims.
func (h *claimHistory) damagePartition() {
	partition := h.partition()
	h.s.incidents.note(incident{Stage: stageFound, extent: extent{Closed: []int{partition}, Derived: h.rnd.IntN(2) == 0}})
	sleep.Wake(h.s.cfg.suspects.added)
	awaitContained(h.t, h.s)
	if h.rnd.IntN(2) == 0 {
		h.crash()
	}
	refill(h.t, h.s, salvaged(h.t, h.s))
	h.both(func(s *Store) (any, error) { // A salvage prefers a value to the tombstone of its expiry.
		_, err := s.Expire(h.t.Context(), testNow, 1000)
		return nil, err
	})
}

// damageRecords costs a running store nothing.
func (h *claimHistory) damageRecords() {
	h.flush()
	damageTables(h.t, h.config(), claimTables(h.t, h.s))
	awaitContained(h.t, h.s)
	if h.rnd.IntN(2) == 0 {
		h.crash()
	}
}

func (h *claimHistory) crashAndDamageRecords() {
	h.flush()
	tables := claimTables(h.t, h.s)
	h.cutPower()
	damageTables(h.t, h.config(), tables)
	h.open()
	if len(tables) == 0 {
		return
	}
	if closed := h.s.cfg.gate.Closed(); len(closed) != h.s.cfg.partitions {
		h.t.Fatalf("only the partitions %v are closed", closed)
	}
	awaitContained(h.t, h.s)
	var all []kv.Entry
	for p := range h.s.cfg.partitions {
		all = append(all, h.held(p)...)
	}
	refill(h.t, h.s, all)
}

// compare makes every kind of read on both stores. None of them may settle a claim.
func (h *claimHistory) compare() {
	h.t.Helper()
	if !h.engine().readOnly && !h.engine().sums.AllBuilt(h.s.cfg.partitions) {
		buildIndex(h.t, h.s)
	}
	waiting := waitingKeys(h.s)
	if got, want := h.observed[1].sum.Load(), h.observed[0].sum.Load(); got != want && !h.engine().readOnly {
		h.t.Fatalf("the observer has the sum %d, want %d", got, want)
	}
	h.compareLookups()
	h.compareTotals()
	for p := range h.s.cfg.partitions {
		h.compareScans(p)
		h.compareSummary(p)
	}
	if after := waitingKeys(h.s); !slices.Equal(after, waiting) {
		h.t.Fatalf("the claims of %q have waited before the reads, and those of %q after them", waiting, after)
	}
}

func (h *claimHistory) compareLookups() {
	for n := range historyKeys {
		key := fmt.Append(nil, n)
		h.both(func(s *Store) (any, error) {
			cached, isCached := s.GetCached(key, nil)
			version, hasVersion := s.GetCachedVersion(key)
			e, err := s.Get(h.t.Context(), key, nil)
			if (isCached && !sameEntry(&cached, &e)) || (hasVersion && version.Version != e.Version) {
				return nil, fmt.Errorf("%q is %+v, but cached as %+v and %+v", key, e, cached, version)
			}
			if errors.Is(err, kv.ErrNotFound) {
				return nil, nil
			}
			return e, err
		})
	}
	h.both(func(s *Store) (any, error) { return listByKeyIndex(h.t, indexes{s}, kv.Range{}) })
	h.both(func(s *Store) (any, error) {
		defer s.now.Load().engine.lockAll()() // A listing does not wait for writers.
		return listByKeyIndex(h.t, indexes{s}, kv.Range{})
	})
}

func (h *claimHistory) compareTotals() {
	h.both(func(s *Store) (any, error) {
		stats := s.Stats(testNow)
		stats.Resident = 0
		return stats, nil
	})
	h.both(func(s *Store) (any, error) {
		var due []string
		err := summaries{s}.Expiring(h.t.Context(), testNow, func(key []byte, expires int64) bool {
			due = append(due, fmt.Sprint(string(key), " ", expires))
			return true
		})
		return due, err
	})
}

func (h *claimHistory) compareScans(p int) {
	ctx := h.t.Context()
	var from, end []byte
	limit := math.MaxInt
	if h.rnd.IntN(2) == 0 {
		from = h.key()
		end = h.key()
		limit = h.rnd.IntN(8)
	}
	since := h.clock - h.rnd.Uint64N(200)
	type visitor = func(*kv.Entry) bool
	for _, scan := range []func(*Store, visitor) error{
		func(s *Store, visit visitor) error { return s.ScanRange(ctx, p, from, end, visit) },
		func(s *Store, visit visitor) error { return indexes{s}.ScanSince(ctx, p, from, end, since, visit) },
		func(s *Store, visit visitor) error {
			return indexes{s}.ScanSinceOrVolatile(ctx, p, from, end, since, visit)
		},
		func(s *Store, visit visitor) error { return summaries{s}.Timed(ctx, p, visit) },
		func(s *Store, visit visitor) error {
			_, err := indexes{s}.ScanTombstones(ctx, p, nil, math.MaxInt64, visit)
			return err
		},
	} {
		h.both(func(s *Store) (any, error) {
			var visited []string
			err := scan(s, describeInto(&visited, limit))
			return visited, err
		})
	}
}

func (h *claimHistory) compareSummary(p int) {
	h.both(func(s *Store) (any, error) {
		summary, built := summaries{s}.Summary(p)
		summary.LatestEnded = 0 // It is only a bound, which a rebuild lowers.
		return []any{summary, built}, nil
	})
	held := h.held(p)
	h.both(func(s *Store) (any, error) {
		var seen []any
		err := summaries{s}.Snapshot(h.t.Context(), []int{p}, func(snapshot derived.Snapshot) error {
			summary, _ := snapshot.Summary(p)
			seen = append(seen, summary.Buckets)
			for _, e := range held {
				found, err := snapshot.Entry(h.t.Context(), e.Key)
				seen = append(seen, found, err)
			}
			return nil
		})
		return seen, err
	})
}
