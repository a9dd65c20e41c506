package pebblekv

import (
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"github.com/thunderdb/thunderdb/kv"
)

// These tests need a real file system, because only there is the log synced by direct writes.

// ext4 is a file system in an image file.
type ext4 struct {
	t          *testing.T
	image, dir string
}

func mountExt4(t *testing.T, size string) *ext4 {
	t.Helper()
	fs := &ext4{t: t, image: filepath.Join(t.TempDir(), "image"), dir: t.TempDir()}
	out, err := exec.CommandContext(t.Context(), "mkfs.ext4", "-q", "-b", "4096", "-m", "0", fs.image, size).CombinedOutput()
	if err == nil {
		out, err = fs.mount()
	}
	if err != nil && os.Getenv("CI") != "true" {
		t.Skipf("this needs root, mkfs.ext4 and a loop device: %v: %s", err, out)
	}
	if err != nil {
		t.Fatalf("create and mount an ext4 image: %v: %s", err, out)
	}
	t.Cleanup(func() { unmount(t, fs.dir) })
	return fs
}

func (fs *ext4) mount() (output []byte, err error) {
	return exec.CommandContext(fs.t.Context(), "mount", "-o", "loop", fs.image, fs.dir).CombinedOutput()
}

// cutPower makes the file system fail all further calls, and discard what it has not written to its device.
func (fs *ext4) cutPower() {
	const shutdown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	dir, err := os.Open(fs.dir)
	if err != nil {
		fs.t.Fatal(err)
	}
	defer dir.Close()
	if err := unix.IoctlSetPointerInt(int(dir.Fd()), shutdown, withoutFlush); err != nil {
		fs.t.Fatal(err)
	}
}

// restart mounts a copy of the image. A mount namespace that another test has created meanwhile keeps the
// failed file system alive, and mounting the same image would return that one.
func (fs *ext4) restart() {
	unmount(fs.t, fs.dir)
	copied := filepath.Join(fs.t.TempDir(), "image")
	if out, err := exec.CommandContext(fs.t.Context(), "cp", fs.image, copied).CombinedOutput(); err != nil {
		fs.t.Fatalf("copy the disk image: %v: %s", err, out)
	}
	fs.image = copied
	if out, err := fs.mount(); err != nil {
		fs.t.Fatalf("mount the disk image: %v: %s", err, out)
	}
}

func (fs *ext4) config() config {
	cfg := crashConfig(vfs.Default)
	cfg.dir = filepath.Join(fs.dir, "store")
	return cfg
}

// freezeFreeSpace makes a store admit small writes by the space that is free now. After cutPower, ext4 can
// report that it is nearly full, and the store would then refuse a write without trying to sync it.
func freezeFreeSpace(s *Store) {
	s.room.measure()
	s.room.measuredAt.Add(int64(time.Hour))
}

func TestPowerLossOnExt4KeepsAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	fs := mountExt4(t, "64M")
	w := &workload{rnd: rand.New(rand.NewPCG(1, 1))}
	m := newModel()
	for _, steps := range []int{5, 40, 400, 7} { // 400 fill several logs, so that Pebble reuses one
		s := mustOpen(t, fs.config())
		t.Cleanup(func() { _ = s.Close() }) // so that a failed test can unmount
		m.check(t, s)
		for range steps {
			if err := w.step(s, m); err != nil {
				t.Fatal(err)
			}
		}
		freezeFreeSpace(s)
		fs.cutPower()
		late := []kv.Entry{{Key: []byte("late"), Version: version(int(w.time))}}
		if err := s.Apply(t.Context(), late, nil); !errors.Is(err, kv.ErrUnavailable) {
			t.Errorf("a write whose sync fails returns %v", err)
		}
		m.offered(late)
		_ = s.Close() // it reports the failure of the disk
		fs.restart()
	}
	s := mustOpen(t, fs.config())
	defer s.Close()
	m.check(t, s)
}

func TestFullExt4RefusesWritesAndServesReads(t *testing.T) {
	t.Parallel()
	fs := mountExt4(t, "32M")
	cfg := fs.config()
	cfg.memTable = defaultMemTable
	cfg.pace.readPatience = upkeepPatience
	s := mustOpen(t, cfg)
	defer s.Close()
	m := newModel()
	untilTaken(t, s, m, wideEntry(0, 100))
	filler := filepath.Join(fs.dir, "filler")
	fillUp(t, filler)
	for n := 1; ; n++ { // deletions are accepted the longest
		e := deletionOf(wideEntry(n, 0))
		err := put(s, e)
		if errors.Is(err, kv.ErrFull) {
			m.offered([]kv.Entry{e})
			break
		}
		if err != nil {
			t.Fatalf("a deletion on a full disk returns %v", err)
		}
		m.acknowledged([]kv.Entry{e})
	}
	m.check(t, s)
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	untilTaken(t, s, m, wideEntry(-1, 100))
	m.check(t, s)
}

// A direct write removes its blocks from the page cache, and an ordinary one leaves them there.
func TestLogOnExt4BypassesThePageCache(t *testing.T) {
	t.Parallel()
	cfg := mountExt4(t, "32M").config()
	s := mustOpen(t, cfg)
	defer s.Close()
	for n := range 10 {
		if err := put(s, wideEntry(n, 10)); err != nil {
			t.Fatal(err)
		}
	}
	logs, _ := filepath.Glob(filepath.Join(cfg.path(databaseName), "*.log"))
	if len(logs) != 1 {
		t.Fatalf("the logs are %q; want exactly one", logs)
	}
	f, err := os.Open(logs[0])
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	page, err := unix.Mmap(int(f.Fd()), 0, os.Getpagesize(), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(page) }() // nothing was written
	var resident byte
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&page[0])), uintptr(len(page)), uintptr(unsafe.Pointer(&resident)))
	if errno != 0 || resident&1 != 0 {
		t.Errorf("the start of the log is in the page cache (errno %d)", errno)
	}
}
