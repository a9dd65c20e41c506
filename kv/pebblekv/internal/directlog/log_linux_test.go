package directlog

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// fakeDisk is a file with a page cache.
type fakeDisk struct {
	vfs.File
	cached, durable []byte
	full            bool  // the file cannot grow
	directErr       error // of each direct write
	directWrites    int
}

func (d *fakeDisk) WriteAt(p []byte, offset int64) (int, error) {
	if missing := int(offset) + len(p) - len(d.cached); missing > 0 {
		if d.full {
			return 0, syscall.ENOSPC
		}
		d.cached = append(d.cached, make([]byte, missing)...)
	}
	return copy(d.cached[offset:], p), nil
}

func (d *fakeDisk) SyncData() error {
	d.durable = slices.Clone(d.cached)
	return nil
}

func (d *fakeDisk) Close() error { return nil }

func (d *fakeDisk) writeDurably(p []byte, offset int64) error {
	d.directWrites++
	aligned := (uintptr(unsafe.Pointer(&p[0]))|uintptr(len(p))|uintptr(offset))%blockSize == 0
	if !aligned || int(offset)+len(p) > len(d.durable) {
		return errors.New("the write is not aligned, or grows the file")
	}
	if d.directErr == nil {
		copy(d.durable[offset:], p)
		copy(d.cached[offset:], p)
	}
	return d.directErr
}

// reusedLog returns a log over an old one of a size, after its first sync.
func reusedLog(t *testing.T, size int) (*log, *fakeDisk) {
	t.Helper()
	disk := &fakeDisk{cached: bytes.Repeat([]byte{0xff}, size)}
	l := newLog(disk, "1.log", int64(size), disk)
	if err := l.SyncData(); err != nil {
		t.Fatal(err)
	}
	return l, disk
}

func appendAndSync(f vfs.File, p []byte) error {
	if _, err := f.Write(p); err != nil {
		return err
	}
	return f.SyncData()
}

func TestSyncMakesAllWritesDurable(t *testing.T) {
	t.Parallel()
	for seed := range uint64(8) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		l, disk := reusedLog(t, rnd.IntN(1<<20))
		var want []byte
		for step := range 300 {
			size := rnd.IntN([]int{1, 100, 100, 100, 2 * blockSize}[rnd.IntN(5)])
			if step%100 == 50 {
				size = bufferSize + rnd.IntN(bufferSize)
			}
			p := bytes.Repeat([]byte{byte(1 + step%200)}, size)
			want = append(want, p...)
			_, err := l.Write(p)
			if rnd.IntN(20) == 0 {
				_, zerosErr := l.WriteAt(make([]byte, 16<<10), int64(len(want)))
				err = errors.Join(err, zerosErr)
			}
			syncs := rnd.IntN(2) == 0
			if syncs {
				err = errors.Join(err, l.SyncData())
			}
			if err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
			padded := append(slices.Clone(want), make([]byte, -len(want)&(blockSize-1))...)
			if syncs && !bytes.HasPrefix(disk.durable, padded) {
				t.Fatalf("seed %d, step %d: the disk does not have the log, followed by zeros", seed, step)
			}
		}
		if disk.directWrites < 50 {
			t.Errorf("seed %d: only %d syncs were direct", seed, disk.directWrites)
		}
	}
}

func TestFullDiskFailsTheWriteAndNotTheSync(t *testing.T) {
	t.Parallel()
	l, disk := reusedLog(t, blockSize)
	disk.full = true
	if err := appendAndSync(l, make([]byte, blockSize)); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Write([]byte("x")); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a write beyond the end of the file returns %v", err)
	}
}

func TestErrorOfADirectWriteFailsTheSync(t *testing.T) {
	t.Parallel()
	l, disk := reusedLog(t, blockSize)
	disk.directErr = syscall.EIO
	if err := appendAndSync(l, []byte("x")); !errors.Is(err, syscall.EIO) {
		t.Errorf("the sync returns %v; want EIO", err)
	}
}

func TestRefusedDirectWriteIsNotTriedAgain(t *testing.T) {
	t.Parallel()
	l, disk := reusedLog(t, blockSize)
	disk.directErr = errRefused
	for _, p := range []string{"a", "b", "c"} {
		if err := appendAndSync(l, []byte(p)); err != nil {
			t.Fatal(err)
		}
	}
	if string(disk.durable[:3]) != "abc" || disk.directWrites != 1 {
		t.Errorf("the disk has %q after %d direct writes", disk.durable[:3], disk.directWrites)
	}
}

func TestCloseWritesNothing(t *testing.T) {
	t.Parallel()
	l, disk := reusedLog(t, blockSize)
	_, err := l.Write([]byte("x"))
	if err := errors.Join(err, l.Close()); err != nil || disk.cached[0] == 'x' {
		t.Errorf("the file starts with %q: %v", disk.cached[0], err)
	}
}
