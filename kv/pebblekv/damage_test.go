package pebblekv

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

// newSparseFixture returns a closed store with more partitions than keys, like a small real one. Its keys have
// versions in several tables, and none is left in the log. Every fourth expires.
func newSparseFixture(t *testing.T) *fixture {
	t.Helper()
	d := &fixture{cfg: small("/data/store", vfs.NewMem()), model: newModel()}
	d.cfg.partitions = 1024
	s := mustOpen(t, d.cfg)
	must(t, s.SaveMeta(t.Context(), "identity", []byte("n1")))
	for round := range 2 {
		var entries []kv.Entry
		for n := round; n < 600; n += 1 + round {
			e := wideEntry(n, 600+8*round)
			e.Version.Time += uint64(round)
			if n%4 == 0 {
				e.Expires = farFuture
			}
			entries = append(entries, e)
		}
		must(t, s.Apply(t.Context(), entries, nil))
		d.model.acknowledged(entries)
		must(t, s.now.Load().engine.db.Flush())
	}
	must(t, s.Close())
	return d
}

const farFuture = 1 << 50

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// overwrite changes a file in place, so that an open store sees it.
func (d *fixture) overwrite(t *testing.T, path string, offset int, data []byte) {
	t.Helper()
	f, err := d.cfg.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	must(t, err)
	_, err = f.WriteAt(data, int64(offset))
	must(t, errors.Join(err, f.Close()))
}

func (d *fixture) flip(t *testing.T, path string, offset int) {
	t.Helper()
	d.overwrite(t, path, offset, []byte{d.read(t, path)[offset] ^ 1})
}

// liveTables returns the files of the tables with the metadata, and of those with only entries.
func liveTables(t *testing.T, s *Store) (first, others []string) {
	t.Helper()
	e := s.now.Load().engine
	tables, err := e.tables()
	must(t, err)
	for _, info := range tables {
		if info.Smallest.UserKey[0] < prefixEntries {
			first = append(first, e.tablePath(&info))
		} else if info.Smallest.UserKey[0] == prefixEntries {
			others = append(others, e.tablePath(&info))
		}
	}
	return first, others
}

// settled returns a fixture whose tables no compaction changes any more, and their files.
func settled(t *testing.T) (d *fixture, first, others []string) {
	t.Helper()
	d = newSparseFixture(t)
	s := mustOpen(t, d.cfg)
	must(t, s.now.Load().engine.reclaimer.compactAll(t.Context()))
	first, others = liveTables(t, s)
	must(t, s.Close())
	return d, first, others
}

// awaitContained scrubs the store, and waits until it has dealt with all that it has found.
func awaitContained(t *testing.T, s *Store) {
	t.Helper()
	must(t, s.scrub(t.Context()))
	await(t, 2*time.Minute, "isolating the damage", func() error {
		suspects := s.cfg.suspects.list()
		if h := s.incidents.load(); len(suspects) > 0 || len(h.tableIncidents()) > 0 || h.Recount {
			return fmt.Errorf("%w: suspects %v, history %+v, hindrance %q", kv.ErrUnavailable, suspects, h, s.DamageControl().Report().Hindrance)
		}
		return nil
	})
}

// checkIsolated requires that exactly the keys of closed partitions fail, and returns their entries.
func (d *fixture) checkIsolated(t *testing.T, s *Store) (lost []kv.Entry) {
	t.Helper()
	for key, want := range d.model.sure {
		got, err := s.Get(t.Context(), []byte(key), nil)
		_, cached := s.GetCachedVersion([]byte(key))
		switch closed := s.cfg.gate.IsClosed(kv.Partition([]byte(key), d.cfg.partitions)); {
		case closed && errors.Is(err, damage.ErrPartition) && !cached && errors.Is(put(s, want), damage.ErrPartition):
			lost = append(lost, want)
		case closed || err != nil || !sameEntry(&got, &want):
			t.Fatalf("Get(%q) = %.20q, %v; its partition is closed: %t", key, got.Value, err, closed)
		}
	}
	for p := range d.cfg.partitions {
		err := s.Scan(t.Context(), p, nil, func(*kv.Entry) bool { return true })
		if (err != nil) != s.cfg.gate.IsClosed(p) {
			t.Fatalf("the scan of partition %d returns %v; closed are %v", p, err, s.cfg.gate.Closed())
		}
	}
	return lost
}

// refill does what the node does with the entries of other replicas.
func refill(t *testing.T, s *Store, entries []kv.Entry) {
	t.Helper()
	partitions, epoch := s.cfg.gate.Emptied()
	must(t, s.Apply(damage.Repairing(t.Context()), entries, nil))
	must(t, s.DamageControl().Repaired(partitions, epoch))
}

func TestDamagedTableIsIsolatedAndRefilled(t *testing.T) {
	t.Parallel()
	for seed := range uint64(16) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 1))
			d, _, others := settled(t)
			path := others[random.IntN(len(others))]
			data := d.read(t, path)
			switch at := random.IntN(len(data)); seed % 8 {
			case 0:
				mustRemove(t, d.cfg.fs, path)
			case 1:
				mustWrite(t, d.cfg.fs, path, string(data[:at]))
			case 2:
				d.flip(t, path, len(data)-20) // This is in the footer.
			case 3:
				d.overwrite(t, path, at/2, make([]byte, 4096))
			default:
				d.flip(t, path, at)
			}
			s := mustOpen(t, d.cfg)
			awaitContained(t, s)
			closed := s.cfg.gate.Closed()
			report := s.DamageControl().Report()
			if len(closed) == 0 || len(closed) > d.cfg.partitions/reclaimParts || report.Incidents[0].File != path {
				t.Fatalf("%d partitions are closed for %+v", len(closed), report.Incidents)
			}
			d.checkIsolated(t, s)
			must(t, s.Close())

			s = mustOpen(t, d.cfg)
			defer s.Close()
			if again := s.cfg.gate.Closed(); !slices.Equal(again, closed) {
				t.Fatalf("after a restart %v are closed, not %v", again, closed)
			}
			refill(t, s, d.checkIsolated(t, s))
			d.model.check(t, s) // It also compares the counts.
			must(t, s.now.Load().engine.reclaimer.compactAll(t.Context()))
			awaitContained(t, s)
			if report := s.DamageControl().Report(); report.Found != 1 || report.Incidents[0].Repaired.IsZero() {
				t.Errorf("after the repair the store reports %+v", report)
			}
			if kept, _ := d.cfg.fs.List(d.cfg.path(keptName)); len(kept) > 0 {
				t.Errorf("%q are still set aside", kept)
			}
		})
	}
}

// An iterator at the end of its range may load the next block. That must not be the bad one, wherever it lies.
func TestEveryBlockCanBeCutOut(t *testing.T) {
	t.Parallel()
	for block := range 6 {
		t.Run(fmt.Sprint(block), func(t *testing.T) {
			t.Parallel()
			d, _, others := settled(t)
			for _, path := range others {
				d.flip(t, path, min(block*3500, len(d.read(t, path))/2+block*1000))
			}
			s := mustOpen(t, d.cfg)
			defer s.Close()
			awaitContained(t, s)
			if lost := d.checkIsolated(t, s); len(lost) > len(d.model.sure)/2 {
				t.Errorf("%d of %d keys are unavailable for one block of each table", len(lost), len(d.model.sure))
			}
		})
	}
}

func TestEarlierReleasesRefuseAStoreUnderRepair(t *testing.T) {
	t.Parallel()
	d, _, others := settled(t)
	d.flip(t, others[0], 100)
	s := mustOpen(t, d.cfg)
	defer s.Close()
	awaitContained(t, s)
	released := formatText(firstFormat, d.cfg.partitions)
	if d.opensInEarlierReleases(t) {
		t.Errorf("FORMAT is %q while partitions are empty", d.read(t, d.cfg.path(formatName)))
	}
	refill(t, s, d.checkIsolated(t, s))
	if text := string(d.read(t, d.cfg.path(formatName))); text != released {
		t.Errorf("FORMAT is %q after the repair", text)
	}
}

func TestSalvageReturnsTheIntactEntriesOfClosedPartitions(t *testing.T) {
	t.Parallel()
	d, _, others := settled(t)
	s := mustOpen(t, d.cfg)
	defer s.Close()
	var newer []kv.Entry // These are only in the memtable, which the excision empties too.
	for _, e := range d.model.sure {
		e.Version.Time += 10
		if len(newer) < len(d.model.sure)/2 {
			e.Value = []byte("newer")
			newer = append(newer, e)
		}
	}
	must(t, s.Apply(t.Context(), newer, nil))
	d.model.acknowledged(newer)
	for _, path := range others {
		if _, err := d.cfg.fs.Stat(path); err == nil {
			d.flip(t, path, 100)
		}
	}
	awaitContained(t, s)
	salvaged := map[string]kv.Entry{}
	must(t, s.DamageControl().Salvage(t.Context(), s.cfg.gate.Closed(), func(entries []kv.Entry) error {
		for _, e := range entries {
			salvaged[string(e.Key)] = e
		}
		return nil
	}))
	lost := d.checkIsolated(t, s)
	missing := 0
	for _, want := range lost {
		got, found := salvaged[string(want.Key)]
		switch {
		case found && !sameEntry(&got, &want), !found && string(want.Value) == "newer":
			t.Errorf("%q was salvaged as %.20q, want %.20q", want.Key, got.Value, want.Value)
		case !found:
			missing++
		}
	}
	if missing == 0 || missing == len(lost) {
		t.Errorf("%d of %d entries are missing, want those of the bad blocks", missing, len(lost))
	}
	refill(t, s, nil)
	if kept, _ := d.cfg.fs.List(d.cfg.path(keptName)); len(kept) == 0 {
		t.Error("the salvaged files were deleted")
	}
}

func TestRunningStoreWritesItsMetadataAndExpiryIndexAgain(t *testing.T) {
	t.Parallel()
	d, first, _ := settled(t)
	s := mustOpen(t, d.cfg)
	for _, path := range first {
		mustRemove(t, d.cfg.fs, path)
	}
	awaitContained(t, s)
	refill(t, s, d.checkIsolated(t, s))
	must(t, s.Close())
	s = mustOpen(t, d.cfg)
	defer s.Close()
	checkMeta(t, s, "n1")
	d.model.check(t, s)
	if expired, err := s.Expire(t.Context(), farFuture, 1000); err != nil || expired != len(d.model.sure)/4 {
		t.Errorf("%d of %d keys have expired: %v", expired, len(d.model.sure)/4, err)
	}
}

// Earlier releases take such an index key for corruption, and expire nothing after it.
func TestExcisedEntriesLeaveNoKeysInTheExpiryIndex(t *testing.T) {
	t.Parallel()
	d, _, others := settled(t)
	mustRemove(t, d.cfg.fs, others[0])
	s := mustOpen(t, d.cfg)
	defer s.Close()
	awaitContained(t, s)
	due, err := s.now.Load().engine.due(farFuture, math.MaxInt)
	must(t, err)
	if len(due) == 0 {
		t.Error("the index has lost the keys of the other partitions")
	}
	for _, indexed := range due {
		_, partition, key, err := parseExpiryKey(indexed)
		if err != nil || s.cfg.gate.IsClosed(partition) {
			t.Fatalf("the index still has %q of partition %d: %v", key, partition, err)
		}
	}
}

func TestRepairIsVoidAfterMoreDamage(t *testing.T) {
	t.Parallel()
	d, _, others := settled(t)
	d.flip(t, others[0], 100)
	s := mustOpen(t, d.cfg)
	defer s.Close()
	awaitContained(t, s)
	partitions, epoch := s.cfg.gate.Emptied()
	s.incidents.note(incident{Stage: stageFound, extent: extent{Closed: partitions[:1]}})
	sleep.Wake(s.cfg.suspects.added)
	awaitContained(t, s)
	must(t, s.DamageControl().Repaired(partitions, epoch))
	if !s.cfg.gate.IsClosed(partitions[0]) {
		t.Error("a repair that began before the second damage has reopened the partition")
	}
}

func TestTableThatTheDiskCannotReadIsDamaged(t *testing.T) {
	t.Parallel()
	d, _, others := settled(t)
	d.cfg.fs = errorfs.Wrap(d.cfg.fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && op.Path == others[0] && op.Offset == 0 {
			return &os.PathError{Op: "read", Path: op.Path, Err: syscall.EIO}
		}
		return nil
	}))
	s := mustOpen(t, d.cfg)
	defer s.Close()
	awaitContained(t, s)
	if lost := d.checkIsolated(t, s); len(lost) == 0 || len(lost) > 20 {
		t.Errorf("%d keys are unavailable, want those of one block", len(lost))
	}
	if cause := s.DamageControl().Report().Incidents[0].Cause; !strings.Contains(cause, syscall.EIO.Error()) {
		t.Errorf("the cause is %q; want it to mention EIO", cause)
	}
}

// Pebble would compute the checksum of the block once for each of its first 327,680 bits.
func TestLargeBadBlockNeverReachesPebble(t *testing.T) {
	t.Parallel()
	d := &fixture{cfg: crashConfig(vfs.NewMem())}
	large := wideEntry(0, 64<<10)
	s := mustOpen(t, d.cfg)
	defer s.Close()
	must(t, put(s, large))
	e := s.now.Load().engine
	must(t, e.db.Flush())
	for _, path := range d.files(t, ".sst") {
		if at := bytes.Index(d.read(t, path), large.Value[50_000:50_016]); at >= 0 {
			d.flip(t, path, at)
		}
	}
	_, _, err := e.db.Get(appendEntryKey(nil, kv.Partition(large.Key, d.cfg.partitions), large.Key))
	if checked := (*integrity.ReadError)(nil); !errors.As(err, &checked) {
		t.Errorf("Pebble's Get returns %v; want an integrity.ReadError", err)
	}
}

func TestScrubReportsWhenItHasFinished(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, newFixture(t).cfg)
	defer s.Close()
	began := time.Now()
	awaitContained(t, s)
	if report := s.DamageControl().Report(); report.Scrubbed.Before(began) || report.Found > 0 {
		t.Errorf("after a scrub of intact tables the store reports %+v", report)
	}
}
