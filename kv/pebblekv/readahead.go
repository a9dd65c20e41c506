package pebblekv

import (
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// readAhead is how much of a table a compaction reads in one system call, instead of one 4 KiB block.
const readAhead = 64 << 10

var readBuffers = sync.Pool{New: func() any { return new([readAhead]byte) }}

// Open buffers tables that are opened for sequential reads. Pebble gives each of them to one iterator.
func (fs tunedFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(path, opts...)
	if err != nil || !strings.HasSuffix(path, ".sst") || !slices.Contains(opts, vfs.SequentialReadsOption) {
		return f, err
	}
	return &sequentialFile{File: f, buffer: readBuffers.Get().(*[readAhead]byte)}, nil
}

// sequentialFile is an immutable file with a read buffer. It is not safe for concurrent use.
type sequentialFile struct {
	vfs.File
	buffer     *[readAhead]byte
	start, end int64 // the range of file offsets that buffer holds
}

func (f *sequentialFile) ReadAt(p []byte, offset int64) (int, error) {
	if len(p) > readAhead/4 {
		return f.File.ReadAt(p, offset)
	}
	if offset < f.start || offset+int64(len(p)) > f.end {
		n, err := f.File.ReadAt(f.buffer[:], offset)
		f.start = offset
		f.end = offset + int64(n)
		if n < len(p) {
			return copy(p, f.buffer[:n]), err
		}
	}
	return copy(p, f.buffer[offset-f.start:]), nil
}

func (f *sequentialFile) Close() error {
	if f.buffer != nil {
		readBuffers.Put(f.buffer)
		f.buffer = nil
	}
	return f.File.Close()
}
