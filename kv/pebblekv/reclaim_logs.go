package pebblekv

import (
	"context"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble reuses its logs in turn and never shortens them. Each takes the space of a memtable, or of the
// largest value that it has ever held. So an idle pass ends by replacing them with empty files.

// maxLogs is how many logs Pebble keeps: one that it writes, and MemTableStopWritesThreshold+1 for reuse.
const maxLogs = 6

// trimLogs rotates the logs until each has been replaced.
func (e *engine) trimLogs(ctx context.Context) error {
	e.garbage.trimming.Store(true)
	defer e.garbage.trimming.Store(false)
	for range maxLogs {
		if err := e.flushMemTables(ctx); err != nil {
			return err
		}
	}
	return nil
}

// trimmingFS is a file system that replaces logs instead of reusing them while trimming is set.
type trimmingFS struct {
	vfs.FS
	trimming *atomic.Bool
}

func (fs trimmingFS) Unwrap() vfs.FS { return fs.FS }

// ReuseForWrite may remove the old log and create a new one, as [vfs.FS] allows. It reuses a log that
// cannot be removed, because Pebble does not survive an error here.
func (fs trimmingFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if !fs.trimming.Load() {
		return fs.FS.ReuseForWrite(from, to, category)
	}
	if err := fs.Remove(from); err != nil {
		return fs.FS.ReuseForWrite(from, to, category)
	}
	f, err := fs.Create(to, category)
	if err != nil {
		return nil, err
	}
	return unallocatedFile{f}, nil
}

// unallocatedFile is a log that takes space only as it is written.
type unallocatedFile struct{ vfs.File }

func (unallocatedFile) Preallocate(_, _ int64) error { return nil }
