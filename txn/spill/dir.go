package spill

import (
	"errors"
	"io"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/base/tempfile"
)

// File is a temporary file. Closing it frees its space.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
}

// Dir is a place for temporary files. Together they take at most half of the space that would be free without them.
// It is safe for concurrent use.
type Dir struct {
	// Name appears in errors.
	Name   string
	Create func() (File, error)
	// Free returns how many more bytes may be written.
	Free func() int64

	used atomic.Int64
}

// NewDir returns a directory of the operating system.
func NewDir(path string, free func() int64) *Dir {
	return &Dir{Name: path, Free: free, Create: func() (File, error) { return create(path) }}
}

func create(dir string) (File, error) {
	if inMemory(dir) {
		return nil, errors.New("its file system is in memory")
	}
	return tempfile.Create(dir)
}

// Used returns the space that the open files have reserved.
func (d *Dir) Used() int64 { return d.used.Load() }

func (d *Dir) reserve(bytes int64) bool {
	used := d.used.Add(bytes)
	if used > d.Free()-bytes {
		d.used.Add(-bytes)
		return false
	}
	return true
}

// crowded reports whether others have taken most of the space that the files have left.
func (d *Dir) crowded() bool { return d.Free() < d.Used()/4 }
