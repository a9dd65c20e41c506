package directlog

import (
	"errors"
	"io/fs"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// blockSize is the alignment of a direct write, in memory and in the file.
	blockSize = 4096
	// bufferSize is the most that a direct write has.
	bufferSize = 256 << 10
)

// errRefused means that a direct write was not started.
var errRefused = errors.New("direct write refused")

// durableWriter is a second way to write a file, which bypasses the page cache.
type durableWriter interface {
	// writeDurably returns once p is on stable storage. p and offset are aligned to blocks.
	writeDurably(p []byte, offset int64) error
	Close() error
}

// log is a file that is written from its start. It is not safe for concurrent use.
type log struct {
	vfs.File
	path   string
	direct durableWriter
	mode   syncMode

	// tail is the end of the log, from a block boundary on. The bytes between its length and its capacity are zero.
	tail    []byte
	start   int64 // the offset of tail in the file
	written int   // how many bytes of tail the file has
	size    int64 // of the file
}

// syncMode says how the next sync is done.
type syncMode int

const (
	// syncDirect means that all is durable except for the unwritten part of tail.
	syncDirect syncMode = iota
	// syncCached means that the page cache has writes that are not durable, so fdatasync is needed.
	syncCached
	// syncAlwaysCached means that a direct write was refused, so no other is tried.
	syncAlwaysCached
)

func newLog(f vfs.File, path string, size int64, direct durableWriter) *log {
	buffer := make([]byte, bufferSize+blockSize)
	skip := int(-uintptr(unsafe.Pointer(&buffer[0])) % blockSize)
	// The first sync is an ordinary one, which also covers the creation or renaming of the file.
	return &log{File: f, path: path, direct: direct, mode: syncCached, tail: buffer[skip : skip : skip+bufferSize], size: size}
}

// Write appends p. If the file must grow for it, it is written at once, so that a full disk fails the write and not the sync.
func (l *log) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		count := min(len(rest), cap(l.tail)-len(l.tail))
		l.tail = append(l.tail, rest[:count]...)
		rest = rest[count:]
		grows := l.start+int64(len(l.blocks())) > l.size
		if !grows && len(l.tail) < cap(l.tail) {
			continue
		}
		if err := l.writeCached(); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// WriteAt writes to the page cache. It does not change tail; see [FS] for what callers may write.
func (l *log) WriteAt(p []byte, offset int64) (int, error) {
	if l.mode == syncDirect {
		l.mode = syncCached
	}
	n, err := l.File.WriteAt(p, offset)
	if err == nil {
		l.size = max(l.size, offset+int64(n))
	}
	return n, err
}

// blocks returns tail, padded with zeros to whole blocks. A write of part of a block would make the kernel read the rest.
func (l *log) blocks() []byte {
	return l.tail[:(len(l.tail)+blockSize-1)/blockSize*blockSize]
}

// writeCached writes tail to the page cache.
func (l *log) writeCached() error {
	if l.written == len(l.tail) {
		return nil
	}
	if _, err := l.WriteAt(l.blocks(), l.start); err != nil {
		return err
	}
	l.advance()
	return nil
}

// advance records that tail was written, and keeps only its incomplete last block.
func (l *log) advance() {
	complete := len(l.tail) / blockSize * blockSize
	kept := copy(l.tail, l.tail[complete:])
	clear(l.tail[kept:])
	l.tail = l.tail[:kept]
	l.start += int64(complete)
	l.written = kept
}

// SyncData makes all that was written durable.
func (l *log) SyncData() error {
	if l.mode != syncDirect {
		return l.syncCached(l.File.SyncData)
	}
	if l.written == len(l.tail) {
		return nil
	}
	err := l.direct.writeDurably(l.blocks(), l.start)
	if errors.Is(err, errRefused) {
		l.mode = syncAlwaysCached
		return l.syncCached(l.File.SyncData)
	}
	if err != nil {
		return &fs.PathError{Op: "sync", Path: l.path, Err: err}
	}
	l.advance()
	return nil
}

// syncCached writes tail to the page cache, and then calls sync.
func (l *log) syncCached(sync func() error) error {
	if err := l.writeCached(); err != nil {
		return err
	}
	if err := sync(); err != nil {
		return err
	}
	if l.mode == syncCached {
		l.mode = syncDirect
	}
	return nil
}

func (l *log) Sync() error { return l.syncCached(l.File.Sync) }

func (l *log) SyncTo(int64) (full bool, err error) { return true, l.SyncData() }

// Close writes nothing, because the store also closes a log after a failure, when the disk must stay as it is.
func (l *log) Close() error { return errors.Join(l.direct.Close(), l.File.Close()) }
