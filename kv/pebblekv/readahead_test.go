package pebblekv

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestBufferedReadsMatchTheFile(t *testing.T) {
	t.Parallel()
	data, path := wideEntry(1, 3*readAhead).Value, filepath.Join(t.TempDir(), "1.sst")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := tunedFS{FS: vfs.Default}.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, size := range []int{1, 4096, readAhead + 1} {
		for _, offset := range []int64{0, 4096, readAhead - 1, 5, 3*readAhead - 4096, 3*readAhead - 1, 3 * readAhead} {
			got, want := make([]byte, size), make([]byte, size)
			n, err := f.ReadAt(got, offset)
			wantN, wantErr := bytes.NewReader(data).ReadAt(want, offset)
			if !bytes.Equal(got[:n], want[:wantN]) || !errors.Is(err, wantErr) {
				t.Errorf("%d bytes at %d: got %d, %v; want %d, %v and the file's content", size, offset, n, err, wantN, wantErr)
			}
		}
	}
}
