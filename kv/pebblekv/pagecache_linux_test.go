package pebblekv

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// delayedFile takes a millisecond for each ordinary read, as on a busy CPU or a slow disk.
type delayedFile struct{ vfs.File }

func (f delayedFile) ReadAt(p []byte, offset int64) (int, error) {
	time.Sleep(time.Millisecond)
	return f.File.ReadAt(p, offset)
}

func TestReadFromThePageCacheIsNoDiskWait(t *testing.T) {
	t.Parallel()
	content := []byte("0123456789")
	path := filepath.Join(t.TempDir(), "table")
	must(t, os.WriteFile(path, content, 0o600))
	file, err := vfs.Default.Open(path)
	must(t, err)
	defer file.Close()
	if filled, err := readPageCache(file.Fd(), make([]byte, 1), 0); !filled {
		t.Skipf("the file system does not read from the page cache alone: %v", err)
	}
	synctest.Test(t, func(t *testing.T) {
		var waits diskWaits
		waits.asksPageCache.Store(true)
		timed := timedFile{File: delayedFile{file}, waits: &waits}
		got := make([]byte, 4)
		if n, err := timed.ReadAt(got, 2); n != 4 || err != nil || !bytes.Equal(got, content[2:6]) {
			t.Errorf("read %q, %d, %v; want %q", got, n, err, content[2:6])
		}
		if waits.areRecent() {
			t.Error("a read from the page cache counts as a wait for the disk")
		}
		// The page cache cannot fill this buffer, so the file is read and timed as usual.
		if n, err := timed.ReadAt(got, 8); n != 2 || !errors.Is(err, io.EOF) {
			t.Errorf("read %d bytes at the end, %v; want 2 and EOF", n, err)
		}
		if !waits.areRecent() {
			t.Error("a slow read that the page cache has not served does not count")
		}
	})
}
