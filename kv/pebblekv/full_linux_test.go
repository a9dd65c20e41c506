package pebblekv

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// mountSmall mounts a tmpfs of size bytes and returns its path.
func mountSmall(t *testing.T, size int64) string {
	t.Helper()
	dir := t.TempDir()
	err := syscall.Mount("thunderdb-test", dir, "tmpfs", 0, fmt.Sprintf("size=%d", size))
	if (errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.EACCES)) && os.Getenv("CI") != "true" {
		t.Skip("mounting a file system needs root")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unmount(t, dir) })
	return dir
}

// unmount waits for the children of parallel tests, which hold this process's files until they execute a program.
// A file that the store has left open fails the test at once.
func unmount(t *testing.T, dir string) {
	t.Helper()
	descriptors, err := filepath.Glob("/proc/self/fd/*")
	must(t, err)
	for _, descriptor := range descriptors {
		if file, err := os.Readlink(descriptor); err == nil && strings.HasPrefix(file, dir) {
			t.Errorf("%s is still open", file)
		}
	}
	await(t, upkeepPatience, "unmount", func() error {
		if err := syscall.Unmount(dir, 0); err != nil {
			return hiding(kv.ErrUnavailable, err)
		}
		return nil
	})
}

// fillUp writes a file until the file system has no byte left.
func fillUp(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for chunk := make([]byte, 64<<10); len(chunk) > 0; {
		if _, err := f.Write(chunk); err != nil {
			chunk = chunk[:len(chunk)/2]
		}
	}
}

// untilFull writes entries until the store is full, and returns how many.
func untilFull(t *testing.T, s *Store, m *model, size, most int) int {
	t.Helper()
	for n := range most {
		e := wideEntry(n, size)
		err := put(s, e)
		if errors.Is(err, kv.ErrFull) {
			return n
		}
		if err != nil {
			t.Fatalf("Apply of entry %d = %v; want nil or ErrFull", n, err)
		}
		m.acknowledged([]kv.Entry{e})
	}
	t.Fatalf("the store took %d entries of %d bytes, and is not full", most, size)
	return 0
}

// untilTaken repeats a write that gets ErrFull.
func untilTaken(t *testing.T, s *Store, m *model, e kv.Entry) {
	t.Helper()
	await(t, upkeepPatience, "a write after space was freed", func() error { return put(s, e) })
	m.acknowledged([]kv.Entry{e})
}

// untilRefused writes e until it fails, and expects ErrFull. If background work has freed space, it fills the disk
// again.
func untilRefused(t *testing.T, s *Store, m *model, e *kv.Entry, filler string) {
	t.Helper()
	err := put(s, *e)
	for ; err == nil; err = put(s, *e) {
		m.acknowledged([]kv.Entry{*e})
		e.Version.Time++
		fillUp(t, filler)
	}
	m.offered([]kv.Entry{*e})
	if !errors.Is(err, kv.ErrFull) {
		t.Errorf("a value on a full disk gets %v, want ErrFull", err)
	}
}

// The store fills the file system, and then another file takes the last byte. Reads work throughout, and deletions
// work while the reserve lasts.
func TestFullDiskLosesNothingAndWritesResumeWithFreeSpace(t *testing.T) {
	t.Parallel()
	for _, size := range []int64{16 << 20, 64 << 20} {
		t.Run(fmt.Sprintf("%d MiB", size>>20), func(t *testing.T) {
			t.Parallel()
			if size > 16<<20 && (raceEnabled || testing.Short()) {
				t.Skip("it takes long")
			}
			mount := mountSmall(t, size)
			cfg := small(filepath.Join(mount, "store"), vfs.Default)
			cfg.partitions, cfg.memTable = reclaimParts, defaultMemTable // One part of the keys must fit into the remaining space.
			cfg.pace.readPatience = usualPace.readPatience               // Reads must not time out.
			s := mustOpen(t, cfg)
			closed := false
			defer func() {
				if !closed {
					s.Close()
				}
			}()
			m := newModel()
			n := untilFull(t, s, m, 20_000, int(size/10_000))
			t.Logf("%d entries of 20 kB, %s", n, s.room.describe())
			if min := int(size * 3 / 8 / 20_000); n < min {
				t.Errorf("the store is full with %d entries, want %d", n, min)
			}
			if _, total := s.Room(); total < size/2 || total > size {
				t.Errorf("Room reports a total of %d bytes on a disk of %d; want between half and all of it", total, size)
			}
			m.check(t, s)
			for i := range n / 2 {
				e := deletionOf(wideEntry(i, 0))
				untilTaken(t, s, m, e)
			}
			for i := range n / 4 { // These reuse the space of the deleted entries.
				untilTaken(t, s, m, wideEntry(2_000_000+i, 20_000))
			}
			m.check(t, s)
			if err := s.SaveMeta(context.Background(), "identity", []byte("me")); err != nil {
				t.Fatalf("SaveMeta in a full store = %v; want nil", err)
			}

			filler := filepath.Join(mount, "filler")
			fillUp(t, filler)
			refused := kv.Entry{Key: []byte("wide 0"), Value: make([]byte, 1<<20), Version: kv.Version{Time: 9}}
			untilRefused(t, s, m, &refused, filler)
			for i := range 2000 { // until the log has no room either
				e := deletionOf(wideEntry(n/2+i%(n/2), 0))
				e.Version.Time += uint64(i)
				if err := put(s, e); err != nil {
					if !errors.Is(err, kv.ErrFull) && !errors.Is(err, kv.ErrUnavailable) {
						t.Fatalf("a deletion on a full disk gets %v; want nil, ErrFull or ErrUnavailable", err)
					}
					m.offered([]kv.Entry{e})
					break
				}
				m.acknowledged([]kv.Entry{e})
			}
			m.check(t, s)
			checkMeta(t, s, "me")
			if err := os.Remove(filler); err != nil {
				t.Fatal(err)
			}
			untilTaken(t, s, m, deletionOf(wideEntry(1_000_000, 0)))
			m.check(t, s)

			// The same holds if the disk is already full when the store opens.
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			fillUp(t, filler)
			s = mustOpen(t, cfg)
			m.check(t, s)
			untilRefused(t, s, m, &refused, filler)
			if err := os.Remove(filler); err != nil {
				t.Fatal(err)
			}
			untilTaken(t, s, m, deletionOf(wideEntry(1_000_001, 0)))
			m.check(t, s)
			closed = true
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// The error must not blame another process.
func TestOpenExplainsAFullOrReadOnlyFileSystem(t *testing.T) {
	t.Parallel()
	mount := mountSmall(t, 1<<20)
	if err := os.Mkdir(filepath.Join(mount, "empty"), 0o755); err != nil {
		t.Fatal(err)
	}
	fillUp(t, filepath.Join(mount, "filler"))
	cfg := small(filepath.Join(mount, "empty"), vfs.Default)
	refusal(t, cfg, kv.ErrFull, cfg.dir, "free some disk space")
	if err := syscall.Mount("", mount, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"empty", "new"} {
		_, err := open(small(filepath.Join(mount, dir), vfs.Default))
		if err == nil || strings.Contains(err.Error(), "in use") || !strings.Contains(err.Error(), "mount it read-write") {
			t.Errorf("open(%s) = %v; want advice to mount it read-write, and no claim that it is in use", dir, err)
		}
	}
}

// lagging is a file system on which the files of one category wait until goOn is closed.
type lagging struct {
	vfs.FS
	category vfs.DiskWriteCategory
	goOn     chan struct{}
}

func (l lagging) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == l.category {
		<-l.goOn
	}
	return l.FS.Create(path, category)
}

func TestDeletionsFreeSpaceIfTheDiskFilledBeforeCompaction(t *testing.T) {
	t.Parallel()
	disk := lagging{vfs.Default, compaction, make(chan struct{})}
	cfg := small(filepath.Join(mountSmall(t, 16<<20), "store"), disk)
	cfg.partitions, cfg.memTable = reclaimParts, defaultMemTable
	s, m := mustOpen(t, cfg), newModel()
	defer s.Close()
	n := func() int {
		defer close(disk.goOn)
		return untilFull(t, s, m, 20_000, 1600)
	}()
	for i := range n / 2 {
		untilTaken(t, s, m, deletionOf(wideEntry(i, 0)))
	}
	for i := range n / 4 {
		untilTaken(t, s, m, wideEntry(2_000_000+i, 20_000))
	}
	m.check(t, s)
}

// A flush that runs out of space makes the store read-only, and then nothing removes the compaction's files.
func TestCompactionLeavesSpaceForWaitingFlushes(t *testing.T) {
	t.Parallel()
	mount := mountSmall(t, 16<<20)
	disk := lagging{vfs.Default, "pebble-memtable-flush", make(chan struct{})}
	cfg := small(filepath.Join(mount, "store"), disk)
	cfg.partitions = reclaimParts
	s := mustOpen(t, cfg)
	defer s.Close()
	resumeFlushes := sync.OnceFunc(func() { close(disk.goOn) })
	defer resumeFlushes()
	e := s.now.Load().engine
	m := newModel()
	for n := 0; e.db.Metrics().MemTable.Count < 4; n++ {
		untilTaken(t, s, m, wideEntry(n, 20_000))
	}
	awaitTrue(t, "noticing three full memtables", func() bool { return e.unflushed.Load() > 5*minMemTable/2 })

	output, err := e.disk.Create(filepath.Join(mount, "output"), compaction)
	must(t, err)
	defer output.Close()
	for chunk := make([]byte, 4<<10); err == nil; {
		_, err = output.Write(chunk)
	}
	if !isDiskFull(err) {
		t.Fatalf("the compaction gets %v, want a full disk", err)
	}

	resumeFlushes()
	if err := e.flushMemTables(t.Context()); err != nil {
		t.Fatalf("the flush gets %v, want nil", err)
	}
	m.check(t, s)
	awaitTrue(t, "noticing the flush", func() bool { return e.unflushed.Load() < minMemTable })
}

// A small disk gets smaller memtables than the configured ones, so it also needs less space to reopen.
func TestSmallStoreBecomesWritableDespiteLargeConfiguredMemTables(t *testing.T) {
	t.Parallel()
	mount := mountSmall(t, 16<<20)
	cfg := small(filepath.Join(mount, "store"), vfs.Default)
	cfg.memTable = 64 << 20
	s := mustOpen(t, cfg)
	m := newModel()
	untilTaken(t, s, m, wideEntry(0, 20_000))
	must(t, s.Close())

	filler := filepath.Join(mount, "filler")
	fillUp(t, filler)
	s = mustOpen(t, cfg)
	defer s.Close()
	if !s.now.Load().engine.readOnly {
		t.Fatal("the store is writable on a full disk")
	}
	must(t, os.Remove(filler))
	untilTaken(t, s, m, wideEntry(1, 20_000))
	m.check(t, s)
}

// The store knows that other files have filled its disk before any write has failed.
func TestFullNeedsNoWrite(t *testing.T) {
	t.Parallel()
	mount := mountSmall(t, 16<<20)
	s := mustOpen(t, small(filepath.Join(mount, "store"), vfs.Default))
	defer s.Close()
	if err := s.Full(); err != nil {
		t.Errorf("Full on an empty disk = %v; want nil", err)
	}
	filler := filepath.Join(mount, "filler")
	fillUp(t, filler)
	if err := s.Full(); !errors.Is(err, kv.ErrFull) {
		t.Errorf("Full on a full disk = %v; want ErrFull", err)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	await(t, upkeepPatience, "the store to have space", s.Full)
}
