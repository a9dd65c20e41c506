package pebblekv

import (
	"bufio"
	"errors"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tunedFS is a file system that makes Pebble's writes cheaper: tables go through a buffer, and logs
// into blocks that were written before.
type tunedFS struct {
	vfs.FS
	ahead int64 // by how many bytes a log is filled at once
}

func (fs tunedFS) Unwrap() vfs.FS { return fs.FS }

func (fs tunedFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(path, category)
	switch {
	case err != nil:
		return nil, err
	case strings.HasSuffix(path, ".log"):
		return &filledFile{File: f, ahead: fs.ahead}, nil
	case strings.HasSuffix(path, ".sst"):
		buffer := tableBuffers.Get().(*bufio.Writer)
		buffer.Reset(f)
		return &bufferedFile{File: f, buffer: buffer}, nil
	}
	return f, nil
}

// ReuseForWrite is how Pebble makes a new log of an old one, which may be shorter.
func (fs tunedFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.ReuseForWrite(from, to, category)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err == nil {
		f = &filledFile{File: f, ahead: fs.ahead, filled: info.Size()}
	}
	return f, nil
}

// filledFile is a log that is filled with zeros ahead of its end, as PostgreSQL's are. A file that
// grows has its size saved by each sync, which doubles what that costs. Pebble takes zeros for the
// end of a log, as it does with what is left in one that it reuses.
type filledFile struct {
	vfs.File
	ahead                   int64
	synced, written, filled int64 // offsets
}

var zeros [16 << 10]byte

func (f *filledFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.written += int64(n)
	return n, err
}

// SyncData fills the file if it has to grow anyway. That is not worth it for large writes.
func (f *filledFile) SyncData() error {
	if f.written > f.filled && f.written-f.synced < f.ahead/16 {
		for f.filled = f.written; f.filled < f.written+f.ahead; f.filled += int64(len(zeros)) {
			if _, err := f.WriteAt(zeros[:], f.filled); err != nil {
				return err
			}
		}
	}
	f.synced = f.written
	return f.File.SyncData()
}

// tableBuffer is how many bytes of a table are written at once. Pebble would write each 4 KiB, and
// the guard would ask for the free space as often.
const tableBuffer = 256 << 10

var tableBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, tableBuffer) }}

// bufferedFile is a new table. Pebble only appends to it, syncs it, and closes it once.
type bufferedFile struct {
	vfs.File
	buffer *bufio.Writer
}

func (f *bufferedFile) Write(p []byte) (int, error) { return f.buffer.Write(p) }

func (f *bufferedFile) Sync() error { return errors.Join(f.buffer.Flush(), f.File.Sync()) }

func (f *bufferedFile) SyncData() error { return errors.Join(f.buffer.Flush(), f.File.SyncData()) }

func (f *bufferedFile) SyncTo(length int64) (full bool, err error) {
	if err := f.buffer.Flush(); err != nil {
		return false, err
	}
	return f.File.SyncTo(length)
}

func (f *bufferedFile) Close() error {
	err := f.buffer.Flush()
	f.buffer.Reset(nil)
	tableBuffers.Put(f.buffer)
	f.buffer = nil
	return errors.Join(err, f.File.Close())
}
