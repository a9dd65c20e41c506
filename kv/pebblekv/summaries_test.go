package pebblekv

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// checkBuiltSummaries compares the summaries and the timed entries with a scan. It skips the partitions that are not
// built or cannot be read, and returns how many it has compared.
func checkBuiltSummaries(t testing.TB, s *Store) (compared int) {
	t.Helper()
	for p := range s.cfg.partitions {
		got, built := derived.SummariesOf(s).Summary(p)
		var want derived.Summary
		var gotTimed, wantTimed []string
		scanErr := s.Scan(context.Background(), p, nil, func(e *kv.Entry) bool {
			want.Add(e, isTimed(e))
			if isTimed(e) {
				wantTimed = append(wantTimed, string(e.Key))
			}
			return true
		})
		timedErr := derived.SummariesOf(s).Timed(context.Background(), p, func(e *kv.Entry) bool {
			gotTimed = append(gotTimed, string(e.Key))
			return true
		})
		if !built || scanErr != nil || timedErr != nil {
			continue
		}
		if !got.Describes(&want) {
			t.Fatalf("the summary of partition %d is\n%+v, want\n%+v", p, got, want)
		}
		if !slices.Equal(gotTimed, wantTimed) {
			t.Fatalf("the timed entries of partition %d are %q, want %q", p, gotTimed, wantTimed)
		}
		compared++
	}
	return compared
}

// checkSummaries requires that all summaries are built and correct.
func checkSummaries(t *testing.T, s *Store) {
	t.Helper()
	if compared := checkBuiltSummaries(t, s); compared != s.cfg.partitions {
		t.Fatalf("%d of %d summaries are built", compared, s.cfg.partitions)
	}
}

// awaitSummaries is checkSummaries after the background build.
func awaitSummaries(t *testing.T, s *Store) {
	t.Helper()
	for p := range s.cfg.partitions {
		awaitTrue(t, "the build", func() bool { return s.now.Load().engine.sums.Built(p) })
	}
	checkSummaries(t, s)
}

// hashWithFieldTTLs returns an entry with the header of such a hash. Its value is too long for the table of heads.
func hashWithFieldTTLs() kv.Entry {
	return kv.Entry{ContentType: "\x00h", Value: append([]byte{3}, make([]byte, 2*shortValue)...)}
}

// variedEntry returns an entry of any kind that a summary distinguishes.
func variedEntry(random *rand.Rand, clock *atomic.Uint64) kv.Entry {
	e := kv.Entry{Value: make([]byte, random.IntN(200))}
	switch random.IntN(7) {
	case 0:
		e = kv.Entry{Deleted: true}
	case 1:
		e = hashWithFieldTTLs()
	case 2:
		e = *claim.Released(new(hashWithFieldTTLs()))
	case 3:
		e = (&claim.Claim{Entry: e}).Stored()
	}
	databases := []namespace.ID{0, 7, namespace.Internal}
	e.Key = databases[random.IntN(len(databases))].Key(fmt.Append(nil, random.IntN(40)))
	e.Version = kv.Version{Time: clock.Add(1) + random.Uint64N(50), Node: 1}
	if random.IntN(3) == 0 {
		e.Expires = testNow + random.Int64N(5) - 2
	}
	return e
}

// variedStep makes one of the calls that change the summaries or their journal.
func variedStep(ctx context.Context, s *Store, random *rand.Rand, clock *atomic.Uint64) error {
	switch random.IntN(10) {
	case 0:
		_, err := s.Expire(ctx, testNow, 5)
		return err
	case 1:
		key := variedEntry(random, clock).Key
		held, _ := s.Get(ctx, key, nil) // The purge of a missing key does nothing.
		return s.Purge(ctx, []kv.Ref{{Key: key, Version: held.Version}}, nil)
	case 2:
		return s.now.Load().engine.compactJournal()
	case 3:
		return derived.SummariesOf(s).Build(ctx, random.IntN(s.cfg.partitions))
	}
	entries := make([]kv.Entry, 1+random.IntN(6))
	for i := range entries {
		entries[i] = variedEntry(random, clock)
	}
	return s.Apply(ctx, entries, nil)
}

func setBehindTheStore(t *testing.T, db *pebble.DB, partitions int, e kv.Entry) {
	t.Helper()
	must(t, db.Set(appendEntryKey(nil, kv.Partition(e.Key, partitions), e.Key), kv.AppendEntry(nil, &e), pebble.Sync))
}

// writeWithOtherCode sets an entry in a closed store, and maintains no derived record.
func writeWithOtherCode(t *testing.T, cfg config, e kv.Entry) {
	t.Helper()
	db, err := pebble.Open(cfg.path(databaseName), &pebble.Options{FS: cfg.fs, Merger: countsMerger(), Logger: pebbleLog{log: cfg.log}})
	must(t, err)
	setBehindTheStore(t, db, cfg.partitions, e)
	must(t, db.Close())
}

func TestSummariesMatchAScanAfterCrashesAndRollbacks(t *testing.T) {
	t.Parallel()
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 1))
			var clock atomic.Uint64
			fs := vfs.NewCrashableMem()
			for range 8 {
				cfg := crashConfig(fs)
				cfg.noSync = seed%3 == 0
				cfg.pace.claimRound = time.Millisecond
				s := openWaiting(t, cfg)
				checkBuiltSummaries(t, s)
				work := func(random *rand.Rand, steps int) {
					for range steps {
						if err := variedStep(t.Context(), s, random, &clock); err != nil {
							t.Error(err)
						}
					}
				}
				var writers sync.WaitGroup
				for range 3 {
					own := rand.New(rand.NewPCG(random.Uint64(), 1))
					writers.Go(func() { work(own, 30) })
				}
				work(random, random.IntN(30))
				fs = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: random.IntN(2) * 100, RNG: random})
				writers.Wait()
				awaitSummaries(t, s)
				must(t, s.Close())
				if random.IntN(3) == 0 {
					writeWithOtherCode(t, crashConfig(fs), variedEntry(random, &clock))
				}
			}
		})
	}
}

func TestSummariesLoadWithoutReadingEntries(t *testing.T) {
	t.Parallel()
	d, _, others := settled(t)
	disk := failDisk(&d.cfg)
	disk.rule.Store(new(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && slices.Contains(others, op.Path) {
			return errUnknown
		}
		return nil
	}))
	s := mustOpen(t, d.cfg)
	defer s.Close()
	var total derived.Summary
	for p := range d.cfg.partitions {
		held, _ := derived.SummariesOf(s).Summary(p)
		total.Merge(&held)
	}
	if want := int64(len(d.model.sure)); total.Keys() != want || total.Expiring() != want/4 {
		t.Errorf("the summaries have %d keys of which %d expire, want %d and a quarter", total.Keys(), total.Expiring(), want)
	}
}

func TestInterruptedUpgradeLeavesNoStaleSummary(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	s := mustOpen(t, crashConfig(fs))
	must(t, put(s, wideEntry(1, 10)))
	must(t, s.Close())
	writeWithOtherCode(t, crashConfig(fs), wideEntry(2, 10))
	var mu sync.Mutex
	var crashes []*vfs.MemFS
	s = mustOpen(t, crashConfig(errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if isSync(op) {
			mu.Lock()
			defer mu.Unlock()
			crashes = append(crashes, fs.CrashClone(vfs.CrashCloneCfg{}))
		}
		return nil
	}))))
	awaitSummaries(t, s)
	must(t, s.Close())
	for _, crashed := range crashes {
		s := mustOpen(t, crashConfig(crashed))
		awaitSummaries(t, s)
		must(t, s.Close())
	}
}

func TestReadOnlyStoreUsesNoStaleSummary(t *testing.T) {
	t.Parallel()
	q := new(quota)
	cfg := crashConfig(errorfs.Wrap(vfs.NewMem(), q))
	must(t, mustOpen(t, cfg).Close())
	writeWithOtherCode(t, cfg, wideEntry(1, 10))
	q.used.Store(true)
	s := mustOpen(t, cfg)
	defer s.Close()
	if built := checkBuiltSummaries(t, s); built > 0 {
		t.Errorf("%d summaries are in use", built)
	}
	if err := derived.SummariesOf(s).Build(t.Context(), 0); !errors.Is(err, kv.ErrFull) {
		t.Errorf("Build returns %v; want ErrFull", err)
	}
	q.used.Store(false)
	waitWorking(t, s, newModel())
	awaitSummaries(t, s)
}

func TestVerificationCorrectsAnAlteredPartitionDuringWrites(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	s := mustOpen(t, cfg)
	e := s.now.Load().engine
	altered := hashWithFieldTTLs()
	altered.Key = []byte("altered")
	altered.Version.Time = 1
	setBehindTheStore(t, e.db, cfg.partitions, altered)
	random := rand.New(rand.NewPCG(1, 1))
	var clock atomic.Uint64
	must(t, e.verifyStep(t.Context(), func(int64) {
		for range 20 {
			must(t, variedStep(t.Context(), s, random, &clock))
		}
	}))
	checkSummaries(t, s)
	must(t, s.Close())
	s = mustOpen(t, cfg)
	defer s.Close()
	checkSummaries(t, s)
}

func TestVerificationContinuesAfterARestart(t *testing.T) {
	t.Parallel()
	d := newSparseFixture(t)
	d.cfg.manualCompactions = true
	var read, want int64
	for _, e := range d.model.sure {
		want += sizeOf(&e)
	}
	for range d.cfg.partitions / stepPartitions {
		s := mustOpen(t, d.cfg)
		must(t, s.now.Load().engine.verifyStep(t.Context(), func(bytes int64) { read += bytes }))
		must(t, s.Close())
	}
	if read != want {
		t.Errorf("one pass has read %d bytes, but the entries have %d", read, want)
	}
}

func TestDamagedDerivedRecordsCostOnlyARebuild(t *testing.T) {
	t.Parallel()
	for name, inflict := range map[string]func(*testing.T, *fixture, string){
		"block":   func(t *testing.T, d *fixture, path string) { d.flip(t, path, 10) },
		"footer":  func(t *testing.T, d *fixture, path string) { d.flip(t, path, len(d.read(t, path))-20) },
		"missing": func(t *testing.T, d *fixture, path string) { mustRemove(t, d.cfg.fs, path) },
	} {
		for _, stopped := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/stopped=", stopped), func(t *testing.T) {
				t.Parallel()
				d, _, _ := settled(t)
				d.cfg.manualCompactions = true
				s := mustOpen(t, d.cfg)
				tables, err := s.now.Load().engine.tables()
				must(t, err)
				if stopped {
					must(t, s.Close())
				}
				for _, table := range tables {
					if table.Largest.UserKey[0] >= prefixDerived {
						inflict(t, d, d.cfg.tablePath(&table))
					}
				}
				if stopped {
					s = mustOpen(t, d.cfg)
				}
				defer s.Close()
				awaitContained(t, s)
				if found := s.DamageControl().Report().Found; found == 0 || len(s.cfg.gate.Closed()) > 0 {
					t.Fatalf("%d incidents have closed the partitions %v", found, s.cfg.gate.Closed())
				}
				awaitSummaries(t, s)
				d.model.check(t, s)
				must(t, s.now.Load().engine.reclaimer.compactAll(t.Context()))
			})
		}
	}
}

// A discard can leave a table that has nothing but a range deletion.
func TestScrubAcceptsATableWithoutKeys(t *testing.T) {
	t.Parallel()
	d, _, _ := settled(t)
	d.cfg.manualCompactions = true
	s := mustOpen(t, d.cfg)
	defer s.Close()
	e := s.now.Load().engine
	must(t, errors.Join(e.db.Flush(), e.deleteDerived(), e.db.Flush()))
	awaitContained(t, s)
	if report := s.DamageControl().Report(); report.Found > 0 || report.Scrubbed.IsZero() {
		t.Errorf("the store reports %+v; want a finished scrub without findings", report)
	}
}

func TestExpiringVisitsTheKeysThatAreDue(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	for key, expires := range map[string]int64{"never": 0, "second": 20, "first": 10, "later": 21} {
		must(t, put(s, kv.Entry{Key: []byte(key), Version: kv.Version{Time: 1}, Expires: expires}))
	}
	var got []string
	must(t, derived.SummariesOf(s).Expiring(t.Context(), 20, func(key []byte, expires int64) bool {
		got = append(got, fmt.Sprint(string(key), expires))
		return true
	}))
	if want := []string{"first10", "second20"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestClaimsAndHashesWithFieldTTLsAreTimed(t *testing.T) {
	t.Parallel()
	hash := hashWithFieldTTLs()
	plain := kv.Entry{Value: hash.Value}
	for e, want := range map[*kv.Entry]bool{
		&hash: true, claim.Released(&hash): true, new((&claim.Claim{Entry: plain}).Stored()): true,
		&plain: false, claim.Released(&plain): false,
	} {
		if isTimed(e) != want {
			t.Errorf("isTimed is %t for content type %q", !want, e.ContentType)
		}
	}
}

func TestVerificationCorrectsTheCounts(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	s := mustOpen(t, cfg)
	altered := wideEntry(1, 10)
	setBehindTheStore(t, s.now.Load().engine.db, cfg.partitions, altered)
	must(t, derived.SummariesOf(s).Verify(t.Context(), kv.Partition(altered.Key, cfg.partitions)))
	count(t, s)
	must(t, s.Close())

	// The build finds no wrong summary, so the counts wait for the end of a pass.
	writeWithOtherCode(t, cfg, wideEntry(2, 10))
	s = mustOpen(t, cfg)
	awaitSummaries(t, s)
	must(t, s.now.Load().engine.verifyStep(t.Context(), nil))
	count(t, s)
	must(t, s.Close())

	s = mustOpen(t, cfg)
	defer s.Close()
	count(t, s)
}

func TestPartialBuildOffersTheIndexAndKeepsTheCounts(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	cfg.pace.verifyRest = time.Hour
	s := mustOpen(t, cfg)
	defer s.Close()
	must(t, s.Apply(t.Context(), entriesOf(50, func(i int) kv.Entry { return wideEntry(i, 10) }), nil))
	e := s.now.Load().engine
	e.builder.turn <- struct{}{} // This blocks the background build.
	must(t, e.resetDerived(e.deleteDerived))
	if _, ok := (indexes{s}).CoveredSince(); ok {
		t.Error("the index is offered before any partition is built")
	}
	must(t, derived.SummariesOf(s).Verify(t.Context(), 1))
	if _, ok := (indexes{s}).CoveredSince(); !ok {
		t.Error("the index of a built partition is not offered")
	}
	if err := e.countFromSummaries(); !errors.Is(err, derived.ErrNotBuilt) {
		t.Errorf("counting from some of the summaries returns %v", err)
	}
	count(t, s)
}
