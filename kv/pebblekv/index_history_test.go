package pebblekv

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

func TestIndexAgreesWithAScan(t *testing.T) {
	t.Parallel()
	seeds := uint64(12)
	if raceEnabled || testing.Short() {
		seeds = 3
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			h := &indexHistory{t: t, rnd: rand.New(rand.NewPCG(seed, 2)), fs: vfs.NewCrashableMem(), noSync: seed%2 == 1}
			h.clock = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
			h.open()
			defer func() { must(t, h.s.Close()) }()
			events := []func(){h.purge, h.expire, h.revive, h.stepClock, h.trim, h.split, h.flush, h.crash}
			faults := []func(){h.rollBack, h.fillDisk, h.excise, h.drop}
			for range 80 {
				must(t, h.s.Apply(t.Context(), h.entries(), nil))
				events[h.rnd.IntN(len(events))]()
				if h.rnd.IntN(8) == 0 {
					faults[h.rnd.IntN(len(faults))]()
				}
				h.compare()
			}
			if h.compared < 1000 {
				t.Errorf("only %d changes were compared", h.compared)
			}
			must(t, h.engine().settleAllClaims())
			h.checkNoListedRecordIsLeftOver()
			checkKeyRecords(t, h.s)
		})
	}
}

// indexHistory drives a store through random writes and faults.
type indexHistory struct {
	t      *testing.T
	rnd    *rand.Rand
	fs     *vfs.MemFS
	disk   *sizedFS
	noSync bool
	s      *Store

	clock    int64 // It is in Unix milliseconds.
	compared int
}

func (h *indexHistory) engine() *engine { return h.s.now.Load().engine }

func (h *indexHistory) open() {
	h.disk = newSizedFS(h.fs)
	cfg := crashConfig(h.disk)
	cfg.noSync = h.noSync
	h.s = openWaiting(h.t, cfg)
}

func (h *indexHistory) key() []byte { return fmt.Appendf(nil, "%x", h.rnd.IntN(1<<(3+h.rnd.IntN(10)))) }

// offset returns up to nine hours in milliseconds. All magnitudes are equally likely.
func (h *indexHistory) offset() int64 { return h.rnd.Int64N(1 << h.rnd.IntN(26)) }

func (h *indexHistory) entries() []kv.Entry {
	h.clock += h.rnd.Int64N(1 << h.rnd.IntN(19))
	entries := make([]kv.Entry, 1+h.rnd.IntN(1<<h.rnd.IntN(11)))
	for i := range entries {
		written := h.clock
		switch kind := h.rnd.IntN(100); {
		case kind == 0:
			written += 1000 * h.offset()
		case kind < 40:
			written -= h.offset()
		}
		e := kv.Entry{Key: h.key(), Value: make([]byte, h.rnd.IntN(300))}
		e.Version = kv.Version{Time: kv.Reading(written) + h.rnd.Uint64N(3), Node: 1 + h.rnd.Uint64N(3)}
		switch h.rnd.IntN(12) {
		case 0, 1:
			e.Value = nil
			e.Deleted = true
		case 2:
			e.Expires = h.clock + h.offset()
		case 3:
			e.ContentType = "\x00c" + strings.Repeat("\x00", 49) // This is a claim.
		}
		entries[i] = e
	}
	return entries
}

// stored returns a partition's entries without their values.
func (h *indexHistory) stored(partition int) (entries []kv.Entry) {
	must(h.t, h.s.Scan(h.t.Context(), partition, nil, func(e *kv.Entry) bool {
		entries = append(entries, kv.Entry{Key: slices.Clone(e.Key), Version: e.Version, Expires: e.Expires})
		return true
	}))
	return entries
}

func (h *indexHistory) partition() int { return h.rnd.IntN(h.s.cfg.partitions) }

func (h *indexHistory) purge() {
	var refs []kv.Ref
	for _, e := range h.stored(h.partition()) {
		if h.rnd.IntN(2) == 0 {
			refs = append(refs, kv.Ref{Key: e.Key, Version: e.Version})
		}
	}
	must(h.t, h.s.Purge(h.t.Context(), refs, nil))
}

func (h *indexHistory) expire() {
	_, err := h.s.Expire(h.t.Context(), h.clock, 1000)
	must(h.t, err)
}

// revive replaces tombstones by live entries of the same version, as repair does after an early expiry.
func (h *indexHistory) revive() { must(h.t, h.s.Apply(h.t.Context(), h.stored(h.partition()), nil)) }

func (h *indexHistory) stepClock() { h.clock += (h.rnd.Int64N(8) - 2) * time.Hour.Milliseconds() }

func (h *indexHistory) trim() {
	must(h.t, h.engine().trimIndex(h.t.Context(), time.UnixMilli(h.clock)))
}

func (h *indexHistory) split() { fillPeriods(h.engine()) }

func (h *indexHistory) flush() { must(h.t, h.engine().db.Flush()) }

func (h *indexHistory) crash() {
	h.trim() // Its writes are not synced.
	cut := vfs.CrashCloneCfg{UnsyncedDataPercent: h.rnd.IntN(3) * 50, RNG: rand.New(rand.NewPCG(h.rnd.Uint64(), 0))}
	h.fs = h.fs.CrashClone(cut)
	must(h.t, h.s.Close())
	h.open()
}

// rollBack writes entries without their records, as an earlier release does. Writes or a crash then race with the build.
func (h *indexHistory) rollBack() {
	must(h.t, h.s.Close())
	cfg := &h.s.cfg
	quiet := pebbleLog{disk: newGuard(h.fs, func() {}, 0), log: hclog.NewNullLogger()}
	db, err := pebble.Open(cfg.path(databaseName), &pebble.Options{FS: h.fs, Merger: countsMerger(), Logger: quiet})
	must(h.t, err)
	for _, e := range h.entries() {
		key := appendEntryKey(nil, kv.Partition(e.Key, cfg.partitions), e.Key)
		must(h.t, db.Set(key, kv.AppendEntry(nil, &e), pebble.NoSync))
	}
	must(h.t, db.Close())
	h.open()
	must(h.t, h.s.Apply(h.t.Context(), h.entries(), nil))
	if h.rnd.IntN(2) == 0 {
		h.crash()
	}
}

func (h *indexHistory) fillDisk() {
	h.disk.free.Store(maxReserve - 1)
	h.trim()
	deletions := slices.DeleteFunc(h.entries(), func(e kv.Entry) bool { return !e.Deleted })
	must(h.t, h.s.Apply(h.t.Context(), deletions, nil))
	h.disk.free.Store(sizedTotal)
	h.trim()
}

func (h *indexHistory) drop() {
	partition := h.partition()
	must(h.t, h.s.purgeExpiring(h.t.Context(), partition, math.MaxInt64))
	must(h.t, h.s.use(h.t.Context(), func(e *engine) error { return e.deleteRanges([]int{partition}) }))
}

// excise loses a partition, and sometimes the index. It then refills half of the partition.
func (h *indexHistory) excise() {
	partition := h.partition()
	entries := h.stored(partition)
	h.s.incidents.note(incident{Stage: stageFound, extent: extent{Closed: []int{partition}, Derived: h.rnd.IntN(2) == 0}})
	sleep.Wake(h.s.cfg.suspects.added)
	awaitContained(h.t, h.s)
	if _, err := listByKeyIndex(h.t, derived.KeyIndexOf(h.s), kv.Range{}); !errors.Is(err, derived.ErrNotCovered) {
		h.t.Fatalf("the key index answers without a damaged partition: %v", err)
	}
	refill(h.t, h.s, entries[:len(entries)/2])
}

// compare checks each partition, which may still be unbuilt, and checks it again once it is built.
func (h *indexHistory) compare() {
	if err := compareKeyIndex(h.t, h.s, kv.Range{}); !errors.Is(err, derived.ErrNotCovered) {
		must(h.t, err)
	}
	for partition := range h.s.cfg.partitions {
		since := kv.Reading(h.clock-h.offset()) + h.rnd.Uint64N(3)
		if err := h.compareChanges(partition, since); !errors.Is(err, derived.ErrNotCovered) {
			must(h.t, err)
		}
	}
	buildIndex(h.t, h.s)
	must(h.t, compareKeyIndex(h.t, h.s, kv.Range{}))
	must(h.t, compareKeyIndex(h.t, h.s, kv.PrefixRange(h.key())))
	oldest, _ := indexes{h.s}.CoveredSince()
	must(h.t, h.compareChanges(h.partition(), oldest))
	h.compareTombstones(h.partition(), h.clock-h.offset()+1)
}

// describeInto returns a visitor that accepts up to limit entries.
func describeInto(list *[]string, limit int) func(*kv.Entry) bool {
	return func(e *kv.Entry) bool {
		limit--
		if limit == -1 {
			return false
		}
		*list = append(*list, fmt.Sprint(string(e.Key), " ", e.Version, e.Deleted, len(e.Value)))
		return true
	}
}

func (h *indexHistory) compareChanges(partition int, since uint64) error {
	scan := derived.Index.ScanSince
	var from, end []byte
	limit := math.MaxInt
	if h.rnd.IntN(3) == 0 {
		scan = derived.Index.ScanSinceOrVolatile
	}
	if h.rnd.IntN(3) == 0 {
		from = h.key()
		end = h.key()
		limit = h.rnd.IntN(100)
	}
	var got, want []string
	if err := scan(derived.IndexOf(h.s), h.t.Context(), partition, from, end, since, describeInto(&got, limit)); err != nil {
		return err
	}
	must(h.t, scan(fakes.Index{Scanner: h.s}, h.t.Context(), partition, from, end, since, describeInto(&want, limit)))
	if !slices.Equal(got, want) {
		return fmt.Errorf("partition %d since %x from %q to %q:\n got %q\nwant %q", partition, since, from, end, got, want)
	}
	h.compared += len(got)
	return nil
}

func (h *indexHistory) compareTombstones(partition int, before int64) {
	var got, want []string
	_, err := fakes.Index{Scanner: h.s}.ScanTombstones(h.t.Context(), partition, nil, before, describeInto(&want, math.MaxInt))
	for cursor := []byte{}; cursor != nil && err == nil; {
		cursor, err = derived.IndexOf(h.s).ScanTombstones(h.t.Context(), partition, cursor, before, describeInto(&got, 7))
	}
	if err != nil || !slices.Equal(got, want) {
		h.t.Fatalf("tombstones of partition %d: %v\n got %q\nwant %q", partition, err, got, want)
	}
}

func (h *indexHistory) checkNoListedRecordIsLeftOver() {
	for partition := range h.s.cfg.partitions {
		for _, list := range entryLists {
			want := 0
			must(h.t, h.s.Scan(h.t.Context(), partition, nil, func(e *kv.Entry) bool {
				if list.has(e) {
					want++
				}
				return true
			}))
			if got := countRecords(h.t, h.engine(), list.span(partition)); got != want {
				h.t.Errorf("list %d of partition %d has %d records for %d entries", list, partition, got, want)
			}
		}
	}
}
