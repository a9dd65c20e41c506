package pebblekv

import (
	"context"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble reuses its logs in turn and never shortens them. Each takes the space of a memtable, or of the
// largest value that it has ever held. So an idle pass ends by replacing them with empty files.

// maxLogs is how many logs Pebble keeps: one that it writes, and MemTableStopWritesThreshold+1 for reuse.
const maxLogs = 6

// trimLogs rotates the logs until each has been replaced.
func (r *reclaimer) trimLogs(ctx context.Context) error {
	r.setActivity(trimmingLogs)
	defer r.setActivity(inactive)
	for range maxLogs {
		if err := r.engine.flushMemTables(ctx); err != nil {
			return err
		}
	}
	return nil
}

// trimmingFS is a file system that replaces logs instead of reusing them while the reclaimer trims them.
type trimmingFS struct {
	vfs.FS
	reclaimer *reclaimer
}

func (fs trimmingFS) Unwrap() vfs.FS { return fs.FS }

// ReuseForWrite may remove the old log and create a new one, as [vfs.FS] allows. It reuses a log that
// cannot be removed, because Pebble does not survive an error here.
func (fs trimmingFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if !fs.reclaimer.is(trimmingLogs) {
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
