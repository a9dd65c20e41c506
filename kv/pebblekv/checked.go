package pebblekv

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

// checkedFS is a file system that schedules an SSTable for inspection when reading it fails. It also delays
// compactions that keep failing, and times the reads of tables.
type checkedFS struct {
	vfs.FS
	engine *engine
	// damagedOptions is the path of a damaged OPTIONS file, which is presented to Pebble as empty, or "".
	damagedOptions string
}

func (fs checkedFS) Unwrap() vfs.FS { return fs.FS }

func (fs checkedFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	if path == fs.damagedOptions {
		return vfs.NewMemFile(nil), nil
	}
	f, err := fs.FS.Open(path, opts...)
	switch {
	case !isTable(path) || errors.Is(err, errBroken):
		return f, err
	case err != nil:
		failure := &integrity.ReadError{Path: path, Err: err}
		fs.failed(failure)
		return nil, failure
	}
	if !slices.Contains(opts, vfs.SequentialReadsOption) { // Compactions and long scans say nothing about lookups.
		f = timedFile{File: f, waits: &fs.engine.waits}
	}
	f = integrity.Checked(f, path, fs.failed)
	if _, err := f.Stat(); err != nil { // Check this here, because Pebble leaks the file if Stat fails.
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (fs checkedFS) failed(err *integrity.ReadError) {
	if fs.engine.stopping.Err() != nil { // Throttling failed reads would delay the shutdown.
		return
	}
	if integrity.IsDamage(err) {
		fs.engine.disk.noteDamage(err.Path)
		return
	}
	fs.engine.unverified.add(err.Path)
	fs.engine.disk.paceFailedRead()
}

func (fs checkedFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == compaction {
		fs.engine.backoff.wait(fs.engine.stopping)
	}
	return fs.FS.Create(path, category)
}
