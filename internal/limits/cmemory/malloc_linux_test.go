//go:build cgo && !race

package cmemory

import (
	"bytes"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// It is not parallel, because it measures the whole process.
func TestOnlyMemoryOutsideTheRuntimeCounts(t *testing.T) {
	const size = 128 * mib
	onHeap := bytes.Repeat([]byte{1}, size)
	mapped, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(mapped)
	copy(mapped, onHeap)
	if got := outside(); got < size*3/4 || got > size*5/4 {
		t.Errorf("%d MiB are outside, want about %d", got/mib, size/mib)
	}
	runtime.KeepAlive(onHeap)
}
