package pebblekv

import (
	"bufio"
	"errors"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tunedFS is a file system that makes Pebble's writes cheaper. It buffers writes to SSTables, and zero-fills
// write-ahead logs in advance.
type tunedFS struct {
	vfs.FS
	ahead int64 // how many bytes of a log are zero-filled at a time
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

// ReuseForWrite recycles an old log as a new one. Zero-filling resumes if the new log outgrows the old file.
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

// filledFile is a write-ahead log that is zero-filled ahead of the write position, as in PostgreSQL. Syncing a
// file that has grown also has to save its size, which doubles the cost. Pebble treats zeros as the end of a
// log, just like the stale data in a recycled one.
type filledFile struct {
	vfs.File
	ahead                   int64
	synced, written, filled int64 // the offsets up to which the file is synced, written and zero-filled
}

var zeros [16 << 10]byte

func (f *filledFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.written += int64(n)
	return n, err
}

// SyncData syncs the log. If the file has grown anyway, it first zero-fills the next stretch, unless the writes
// are so large that few syncs would benefit.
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

// tableBuffer is the size of an SSTable's write buffer. Without it, Pebble would write 4 KiB at a time, and the
// guard would check the free space just as often.
const tableBuffer = 256 << 10

var tableBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, tableBuffer) }}

// bufferedFile buffers the writes to a new SSTable. Pebble only appends to it, syncs it, and closes it once.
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
