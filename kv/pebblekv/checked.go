package pebblekv

import (
	"errors"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/table"
)

// hinderedPause delays each table that a compaction creates while damage cannot be cut out of the database, as on
// a full disk. Pebble repeats a failed compaction at once.
const hinderedPause = 2 * time.Second

// checkedFS is a file system that makes a table a suspect when a read of it fails.
type checkedFS struct {
	vfs.FS
	disk     *guard
	suspects *suspects
}

func (fs checkedFS) Unwrap() vfs.FS { return fs.FS }

func (fs checkedFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(path, opts...)
	switch {
	case !strings.HasSuffix(path, ".sst") || errors.Is(err, errBroken):
		return f, err
	case err != nil:
		failure := &table.ReadError{Path: path, Err: err}
		fs.failed(failure)
		return nil, failure
	}
	return table.Checked(f, path, fs.failed), nil
}

func (fs checkedFS) failed(err *table.ReadError) {
	if table.IsDamage(err.Err) {
		fs.disk.noteDamage(err.Path)
	}
}

func (fs checkedFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == compaction && fs.suspects.hindrance.Load() != nil {
		select {
		case <-fs.disk.ended:
		case <-time.After(hinderedPause):
		}
	}
	return fs.FS.Create(path, category)
}
