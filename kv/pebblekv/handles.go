package pebblekv

import (
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// handleFS opens each new SSTable for reading as soon as it is created, and returns that handle when Pebble
// first opens the table. The table thus stays readable even if its directory is deleted in between; see
// placement.go. It is safe for concurrent use.
type handleFS struct {
	vfs.FS
	// limit is the maximum number of open tables. If the database has more tables than that, no handles are
	// held, because Pebble's file cache needs all descriptors.
	limit int

	mu     sync.Mutex          // guards what follows
	tables map[string]struct{} // the paths of all tables, each of which Pebble opens at startup
	held   map[string]vfs.File
}

func newHandleFS(fs vfs.FS, limit int) *handleFS {
	return &handleFS{FS: fs, limit: limit, tables: map[string]struct{}{}, held: map[string]vfs.File{}}
}

func isTable(path string) bool { return strings.HasSuffix(path, ".sst") }

func (fs *handleFS) Unwrap() vfs.FS { return fs.FS }

func (fs *handleFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(path, category)
	if err != nil || !isTable(path) {
		return f, err
	}
	if !fs.count(path) {
		fs.closeAll()
		return f, nil
	}
	if reader, err := fs.FS.Open(path); err == nil { // Otherwise Pebble opens it later.
		fs.mu.Lock()
		fs.held[path] = reader
		fs.mu.Unlock()
	}
	return f, nil
}

func (fs *handleFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	if isTable(path) {
		fs.count(path)
	}
	f := fs.take(path)
	if f == nil {
		return fs.FS.Open(path, opts...)
	}
	for _, opt := range opts {
		opt.Apply(f)
	}
	return f, nil
}

func (fs *handleFS) Remove(path string) error {
	if f := fs.take(path); f != nil {
		_ = f.Close() // It was never read.
	}
	fs.mu.Lock()
	delete(fs.tables, path)
	fs.mu.Unlock()
	return fs.FS.Remove(path)
}

// count records a table, and reports whether all tables may be open at once.
func (fs *handleFS) count(path string) bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.tables[path] = struct{}{}
	return len(fs.tables) <= fs.limit
}

// take returns the file that is held for a path, or nil. The caller must close it.
func (fs *handleFS) take(path string) vfs.File {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := fs.held[path]
	delete(fs.held, path)
	return f
}

func (fs *handleFS) closeAll() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for _, f := range fs.held {
		_ = f.Close() // It was never read.
	}
	clear(fs.held)
}
