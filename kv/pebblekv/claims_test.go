package pebblekv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// openWaiting opens a store in which claims wait.
func openWaiting(t *testing.T, cfg config) *Store {
	t.Helper()
	s := mustOpen(t, cfg)
	must(t, derived.AbilitiesOf(s).Claims.LetClaimsWait())
	return s
}

func waitingKeys(s *Store) (keys []string) {
	for _, e := range s.now.Load().engine.claims.olderThan(0) {
		keys = append(keys, string(e.Key))
	}
	slices.Sort(keys)
	return keys
}

// claimOf returns the claim that replaces an entry.
func claimOf(e kv.Entry) kv.Entry {
	stored := (&claim.Claim{Entry: e}).Stored()
	stored.Version.Time = e.Version.Time + 1
	return stored
}

func someClaims(count int) []kv.Entry {
	return entriesOf(count, func(i int) kv.Entry { return claimOf(wideEntry(i, 96)) })
}

// claimTables returns the files that have records of claims.
func claimTables(t *testing.T, s *Store) (paths []string) {
	t.Helper()
	tables, err := s.now.Load().engine.tables()
	must(t, err)
	for _, table := range tables {
		if bytes.Compare(table.Largest.UserKey, claimSpan.Start) >= 0 {
			paths = append(paths, s.cfg.tablePath(&table))
		}
	}
	return paths
}

func damageTables(t *testing.T, cfg config, paths []string) {
	t.Helper()
	for _, path := range paths {
		(&fixture{cfg: cfg}).flip(t, path, 5)
	}
}

// salvaged returns what is readable of the closed partitions.
func salvaged(t *testing.T, s *Store) (all []kv.Entry) {
	t.Helper()
	must(t, s.DamageControl().Salvage(t.Context(), s.cfg.gate.Closed(), func(entries []kv.Entry) error {
		all = append(all, entries...)
		return nil
	}))
	return all
}

// afterPowerCut closes a store on fs, and returns its configuration on what was synced before that.
func afterPowerCut(t *testing.T, s *Store, fs *vfs.MemFS) config {
	t.Helper()
	cfg := s.cfg
	cfg.fs = fs.CrashClone(vfs.CrashCloneCfg{})
	must(t, s.Close())
	return cfg
}

func checkHolds(t *testing.T, s *Store, entries []kv.Entry) {
	t.Helper()
	m := newModel()
	m.acknowledged(entries)
	m.check(t, s)
}

func TestWaitingClaimsAreOneWriteToPebble(t *testing.T) {
	t.Parallel()
	const keys = 50
	s := openWaiting(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	must(t, s.Apply(t.Context(), wideEntries(keys, 96), nil))
	e := s.now.Load().engine
	everything := pebble.KeyRange{Start: []byte{0}, End: claimSpan.End}
	before := countRecords(t, e, everything)
	must(t, s.Apply(t.Context(), someClaims(keys), nil))
	if added := countRecords(t, e, everything) - before; added != 1 || len(waitingKeys(s)) != keys {
		t.Errorf("%d claims wait, and have added %d records", len(waitingKeys(s)), added)
	}
}

func TestClaimsWaitOnlyInAFormatThatEarlierReleasesRefuse(t *testing.T) {
	t.Parallel()
	d := &fixture{cfg: crashConfig(vfs.NewMem())}
	s := mustOpen(t, d.cfg)
	must(t, put(s, claimOf(wideEntry(0, 10))))
	if len(waitingKeys(s)) > 0 || !d.opensInEarlierReleases(t) {
		t.Errorf("the claims of %q wait, or earlier releases refuse the store", waitingKeys(s))
	}
	must(t, claimKeeper{s}.LetClaimsWait())
	must(t, s.Close())

	s = mustOpen(t, d.cfg)
	defer s.Close()
	must(t, put(s, claimOf(wideEntry(1, 10))))
	if keys := waitingKeys(s); len(keys) != 1 {
		t.Errorf("after a restart, the claims of %q wait", keys)
	}
	must(t, s.incidents.update(func(h *history) { h.Recount = true })) // A repair writes FORMAT when it starts and ends.
	sleep.Wake(s.cfg.suspects.added)
	awaitContained(t, s)
	if text := string(d.read(t, d.cfg.path(formatName))); text != "ThunderDB disk store\nformat 2\npartitions 5\n" {
		t.Errorf("after a repair, FORMAT is %q", text)
	}
}

func TestClaimsDoNotWaitIfTheFormatCannotBeSaved(t *testing.T) {
	t.Parallel()
	q := new(quota)
	s := mustOpen(t, crashConfig(errorfs.Wrap(vfs.NewMem(), q)))
	defer s.Close()
	q.used.Store(true)
	if err := (claimKeeper{s}).LetClaimsWait(); !errors.Is(err, kv.ErrFull) {
		t.Errorf("LetClaimsWait returns %v, want ErrFull", err)
	}
	q.used.Store(false)
	must(t, put(s, claimOf(wideEntry(0, 10))))
	if keys := waitingKeys(s); len(keys) > 0 {
		t.Errorf("the claims of %q wait", keys)
	}
}

func TestRecordOfClaimsKeepsItsEncoding(t *testing.T) {
	t.Parallel()
	s := openWaiting(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	e := claimOf(kv.Entry{Key: []byte("key"), Value: []byte("value")})
	must(t, put(s, e))
	record, closer, err := s.now.Load().engine.db.Get([]byte("\xff\x01\x00\x00\x00\x00"))
	must(t, err)
	defer closer.Close()
	if want := kv.AppendEntry([]byte("\x03key\x4a"), &e); !bytes.Equal(record, want) {
		t.Errorf("the record is %q, want %q", record, want)
	}
	for size := 1; size < len(record); size++ {
		if _, err := parseClaimRecord(record[:size]); !errors.Is(err, kv.ErrCorrupt) {
			t.Errorf("%d of its %d bytes are parsed with the error %v", size, len(record), err)
		}
	}
}

func TestWaitingClaimsTakeLimitedMemoryFromTheCache(t *testing.T) {
	t.Parallel()
	s := openWaiting(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	e := s.now.Load().engine
	borrowed := func() int64 {
		e.memory.mu.Lock()
		defer e.memory.mu.Unlock()
		return e.memory.borrowed
	}
	before := borrowed()
	claims := someClaims(2000)
	must(t, s.Apply(t.Context(), claims[:100], nil))
	if grown := borrowed() - before; grown < 100*sizeOf(&claims[0]) || grown != e.claims.memory.Load() {
		t.Errorf("the claims take %d bytes of the cache, and count %d", grown, e.claims.memory.Load())
	}
	must(t, s.Apply(t.Context(), claims, nil))
	if used := e.claims.memory.Load(); used > s.cfg.cache/4 || used < s.cfg.cache/5 {
		t.Errorf("the claims take %d bytes of a cache of %d", used, s.cfg.cache)
	}
	checkHolds(t, s, claims)
	full := borrowed()
	must(t, s.Purge(t.Context(), nil, nil))
	if borrowed() >= full || e.claims.memory.Load() != 0 {
		t.Errorf("settling changes the borrowed bytes from %d to %d, and leaves %d", full, borrowed(), e.claims.memory.Load())
	}
}

func TestClaimsDoNotWaitOnANearlyFullDisk(t *testing.T) {
	t.Parallel()
	disk := newSizedFS(vfs.NewMem())
	disk.free.Store(maxReserve + 100<<10)
	s := openWaiting(t, crashConfig(disk))
	defer s.Close()
	must(t, put(s, claimOf(wideEntry(0, 10))))
	if keys := waitingKeys(s); len(keys) > 0 {
		t.Errorf("the claims of %q wait", keys)
	}
}

func TestOldClaimsSettleInTheBackground(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	cfg.pace.claimRound = time.Millisecond
	s := openWaiting(t, cfg)
	defer s.Close()
	e := s.now.Load().engine
	claims := someClaims(20)
	for batch := range slices.Chunk(claims, 10) { // The upkeep starts again after it has been idle.
		must(t, s.Apply(t.Context(), batch, nil))
		awaitTrue(t, "the deletion of the records", func() bool { return !e.claims.hasRecords() })
	}
	if records, entries := countRecords(t, e, claimSpan), countRecords(t, e, entryKeys); records != 0 || entries != len(claims) {
		t.Errorf("Pebble has %d records of claims and %d entries", records, entries)
	}
	checkHolds(t, s, claims)
}

func TestYoungClaimsKeepWaitingAndRecordsAreReused(t *testing.T) {
	t.Parallel()
	s := openWaiting(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	e := s.now.Load().engine
	for _, c := range someClaims(5 * claimRounds) {
		must(t, put(s, c))
		must(t, e.settleOldClaims())
	}
	later := pebble.KeyRange{Start: claimRecordKey(claimRounds), End: claimSpan.End}
	if waiting := waitingKeys(s); len(waiting) != claimRounds-1 || countRecords(t, e, later) > 0 {
		t.Errorf("the claims of %q wait, and %d records have high numbers", waiting, countRecords(t, e, later))
	}
}

func TestCloseLeavesNoRecordOfClaims(t *testing.T) {
	t.Parallel()
	q := new(quota)
	cfg := crashConfig(errorfs.Wrap(vfs.NewMem(), q))
	s := openWaiting(t, cfg)
	claims := someClaims(10)
	must(t, s.Apply(t.Context(), claims, nil))
	must(t, s.Close())
	q.used.Store(true) // Otherwise opening would settle them.
	s = mustOpen(t, cfg)
	defer s.Close()
	if records := countRecords(t, s.now.Load().engine, claimSpan); records > 0 {
		t.Errorf("%d records are left", records)
	}
	checkHolds(t, s, claims)
}

// holdLogSync returns a file system whose next sync of a log after arm waits for release.
func holdLogSync(fs vfs.FS) (held vfs.FS, arm func(), syncing, release chan struct{}) {
	var armed atomic.Bool
	syncing = make(chan struct{})
	release = make(chan struct{})
	held = injectInto(fs, func(op errorfs.Op) error {
		if isLogSync(op) && armed.CompareAndSwap(true, false) {
			close(syncing)
			<-release
		}
		return nil
	})
	return held, func() { armed.Store(true) }, syncing, release
}

func TestNoClaimWaitsDuringAnOrdinaryUseOfTheEngine(t *testing.T) {
	t.Parallel()
	fs, arm, syncing, release := holdLogSync(vfs.NewMem())
	s := openWaiting(t, crashConfig(fs))
	defer s.Close()
	claims := someClaims(2)
	arm()
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() { _ = put(s, claims[0]) }) // The result is checked below.
	<-syncing

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := s.use(ctx, func(*engine) error { return nil }); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("while a claim is being written, the call returns %v", err)
	}
	close(release)
	must(t, s.use(t.Context(), func(e *engine) error {
		must(t, put(s, claims[1]))
		if records, entries := countRecords(t, e, claimSpan), countRecords(t, e, entryKeys); records != 0 || entries != 2 {
			t.Errorf("Pebble has %d records of claims and %d entries", records, entries)
		}
		return nil
	}))
	checkHolds(t, s, claims)
}

func TestReplayRevivesNoClaimOfAPurgedKey(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	s := openWaiting(t, sharingConfig(fs))
	var writers sync.WaitGroup
	var kept [4]kv.Entry
	for i := range kept {
		writers.Go(func() {
			for n := range 30 {
				purged := claimOf(wideEntry(1000*(i+1)+n, 10))
				kept[i] = claimOf(wideEntry(i, 10))
				kept[i].Version.Time += uint64(n)
				tombstone := deletionOf(purged)
				err := errors.Join(
					s.Apply(t.Context(), []kv.Entry{purged, kept[i]}, nil), // They share a record.
					put(s, tombstone),
					s.Purge(t.Context(), []kv.Ref{{Key: tombstone.Key, Version: tombstone.Version}}, nil),
				)
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	s = mustOpen(t, afterPowerCut(t, s, fs))
	defer s.Close()
	checkHolds(t, s, kept[:])
}

func TestReplayRevivesNoClaimOfADroppedPartition(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	s := openWaiting(t, crashConfig(fs))
	large := wideEntry(100, minDropBytes)
	dropped := kv.Partition(large.Key, s.cfg.partitions)
	claims := someClaims(30)
	must(t, s.Apply(t.Context(), append([]kv.Entry{large}, claims...), nil))
	must(t, dropper{s}.DropPartitions(t.Context(), []int{dropped}))
	s = mustOpen(t, afterPowerCut(t, s, fs))
	defer s.Close()
	checkHolds(t, s, slices.DeleteFunc(claims, func(e kv.Entry) bool { return kv.Partition(e.Key, s.cfg.partitions) == dropped }))
}

// A rebuild of the key index would miss a claim that still waited.
func TestOpenSettlesTheClaimsOfACrash(t *testing.T) {
	t.Parallel()
	cfg, claims, _, _ := crashedWithClaims(t)
	s := mustOpen(t, cfg)
	defer s.Close()
	if records := countRecords(t, s.now.Load().engine, claimSpan); records > 0 {
		t.Errorf("%d records are left", records)
	}
	checkHolds(t, s, claims)
}

func TestBatchThatFailsBeforeItsCommitLeavesTheClaims(t *testing.T) {
	t.Parallel()
	s := openWaiting(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	claims := someClaims(3)
	must(t, s.Apply(t.Context(), claims[:2], nil))
	e := s.now.Load().engine
	memory := e.claims.memory.Load()
	w := &work{engine: e, entries: []kv.Entry{deletionOf(claims[0]), claimOf(claims[1]), claims[2]}}
	w.place()
	staged := 0
	err := w.commitPiece(w.places, func(w *work, places []place) error {
		must(t, w.applyKey(places))
		staged++
		if staged == len(w.entries) {
			return errUnknown
		}
		return nil
	})
	if !errors.Is(err, errUnknown) || e.claims.memory.Load() != memory {
		t.Errorf("the batch returns %v, and the claims take %d bytes instead of %d", err, e.claims.memory.Load(), memory)
	}
	checkHolds(t, s, claims[:2])
	must(t, s.Purge(t.Context(), nil, nil))
	if e.claims.hasRecords() {
		t.Error("a record is left")
	}
}

func TestSnapshotsAgreeWithTheirEntriesBesideClaims(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	cfg.pace.claimRound = time.Microsecond
	s := openWaiting(t, cfg)
	defer s.Close()
	entries := wideEntries(20, 8)
	must(t, s.Apply(t.Context(), entries, nil))
	var stop atomic.Bool
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop.Store(true)
	writer.Go(func() {
		for n := 0; !stop.Load(); n++ {
			e := entries[n%len(entries)]
			e.Version.Time = uint64(2 * n)
			if n%3 > 0 {
				e = claimOf(e)
			}
			if err := put(s, e); err != nil {
				t.Error(err)
			}
		}
	})
	for range 300 {
		if keys := s.Stats(0).Keys; keys != int64(len(entries)) {
			t.Fatalf("the store counts %d keys", keys)
		}
		must(t, summaries{s}.Snapshot(t.Context(), cfg.allPartitions(), func(snapshot derived.Snapshot) error {
			var summed, found derived.Summary
			for p := range cfg.partitions {
				summary, _ := snapshot.Summary(p)
				summed.Merge(&summary)
			}
			for _, e := range entries {
				held, err := snapshot.Entry(t.Context(), e.Key)
				must(t, err)
				found.Add(&held, false)
			}
			if summed.Buckets != found.Buckets {
				return errors.New("the digests differ from the entries")
			}
			return nil
		}))
	}
}

// watchedContext calls a function whenever it is checked.
type watchedContext struct {
	context.Context
	checked func()
}

func (c watchedContext) Err() error {
	c.checked()
	return c.Context.Err()
}

// The scan may have passed entries that do not match, and the claim among them, when the disk fills up.
func TestScanOfChangesKeepsItsClaimsWhenTheStoreReopens(t *testing.T) {
	t.Parallel()
	for failAt := range 4 {
		cfg := crashConfig(vfs.NewMem())
		cfg.partitions = 1
		cfg.pace.readPatience = time.Minute
		s := openWaiting(t, cfg)
		defer s.Close()
		now := kv.Reading(time.Now().UnixMilli()) + 2
		entries := entriesOf(3*lookupsPerWalk, func(i int) kv.Entry { // These have change records, but are too old.
			return kv.Entry{Key: fmt.Appendf(nil, "%03d", i), Value: make([]byte, 1000), Version: kv.Version{Time: now - 1}}
		})
		entries[1] = claimOf(entries[1])
		entries[90].Version.Time = now
		must(t, s.Apply(t.Context(), entries, nil))
		checks := 0
		ctx := watchedContext{Context: t.Context(), checked: func() {
			if checks == failAt {
				s.now.Load().engine.disk.fail(&fault{op: "write", path: "log", err: &os.PathError{Err: syscall.ENOSPC}})
			}
			checks++
		}}
		var got []string
		must(t, indexes{s}.ScanSince(ctx, 0, nil, nil, now, func(e *kv.Entry) bool {
			got = append(got, string(e.Key))
			return true
		}))
		if want := []string{"001", "090"}; !slices.Equal(got, want) {
			t.Errorf("after a failure at check %d, the scan finds %q, want %q", failAt, got, want)
		}
	}
}

// crashedWithClaims returns a store that has crashed with claims in two tables of records, and the entries that they hide in
// other tables.
func crashedWithClaims(t *testing.T) (cfg config, claims []kv.Entry, recordTables, entryTables []string) {
	t.Helper()
	fs := vfs.NewCrashableMem()
	cfg = crashConfig(fs)
	cfg.manualCompactions = true
	s := openWaiting(t, cfg)
	must(t, s.SaveMeta(t.Context(), "identity", []byte("n1")))
	claims = someClaims(20)
	for _, batch := range [][]kv.Entry{wideEntries(len(claims), 96), claims[:10], claims[10:]} {
		must(t, s.Apply(t.Context(), batch, nil))
		must(t, s.now.Load().engine.db.Flush())
	}
	_, entryTables = liveTables(t, s)
	recordTables = claimTables(t, s)
	return afterPowerCut(t, s, fs), claims, recordTables, entryTables
}

func TestClaimsThatCannotBeReplayedCloseAllPartitions(t *testing.T) {
	t.Parallel()
	for name, lostClaims := range map[string]int{"a damaged record": 10, "a missing record": 10, "a damaged entry beneath a claim": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg, claims, recordTables, entryTables := crashedWithClaims(t)
			switch name {
			case "a damaged record":
				damageTables(t, cfg, recordTables[:1])
			case "a missing record":
				mustRemove(t, cfg.fs, recordTables[0])
			default:
				damageTables(t, cfg, entryTables[:1])
			}
			must(t, mustOpen(t, cfg).Close()) // The repair continues after a restart at any stage.
			s := mustOpen(t, cfg)
			defer s.Close()
			for _, c := range claims {
				if _, err := s.Get(t.Context(), c.Key, nil); !errors.Is(err, damage.ErrPartition) {
					t.Fatalf("Get(%q) returns %v", c.Key, err)
				}
			}
			checkMeta(t, s, "n1")
			awaitContained(t, s)
			readable := slices.DeleteFunc(salvaged(t, s), func(e kv.Entry) bool { return !claim.Is(&e) })
			if len(readable) != len(claims)-lostClaims {
				t.Errorf("%d of %d claims are salvaged, want all but %d", len(readable), len(claims), lostClaims)
			}
			refill(t, s, claims)
			checkHolds(t, s, claims)
		})
	}
}

func TestPassingReadErrorDuringTheReplayLosesNoClaim(t *testing.T) {
	t.Parallel()
	cfg, claims, recordTables, _ := crashedWithClaims(t)
	var failed atomic.Bool
	flaky := cfg
	flaky.fs = injectInto(cfg.fs, func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && op.Path == recordTables[0] && op.Offset == 0 && !failed.Swap(true) {
			return &os.PathError{Op: "read", Path: op.Path, Err: syscall.EIO}
		}
		return nil
	})
	if _, err := open(flaky); !errors.Is(err, kv.ErrUnavailable) {
		t.Fatalf("Open returns %v, want ErrUnavailable", err)
	}
	s := mustOpen(t, cfg)
	defer s.Close()
	checkHolds(t, s, claims)
}

func TestSalvageOfALostDatabaseHasItsClaims(t *testing.T) {
	t.Parallel()
	cfg, claims, _, _ := crashedWithClaims(t)
	names, err := cfg.fs.List(cfg.path(databaseName))
	must(t, err)
	for _, name := range names {
		if strings.HasPrefix(name, "MANIFEST") {
			mustRemove(t, cfg.fs, cfg.fs.PathJoin(cfg.path(databaseName), name))
		}
	}
	cfg.setAside = true
	s := mustOpen(t, cfg)
	defer s.Close()
	must(t, damage.LossOf(s).SalvageSetAside(t.Context(), func(entries []kv.Entry) error { return s.Apply(t.Context(), entries, nil) }))
	checkHolds(t, s, claims)
}
