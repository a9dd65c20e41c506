package pebblekv

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/time/rate"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/kv"
)

// Pebble exits, panics or hangs if it cannot write its write-ahead log or its MANIFEST. The store therefore
// hides such failures from Pebble, and handles them itself:
//
//  1. Each engine writes through a guard, which wraps the file system. The first write operation that fails
//     breaks the guard before it returns to Pebble. A broken guard discards all further changes, and reports
//     them as successful. The files thus stay as they were at the failure, and Pebble can be closed cleanly,
//     without leaking goroutines.
//  2. Every caller checks the guard after using the engine. If it is broken, the caller returns an error
//     instead of an acknowledgment, a value or "not found". The guard breaks before it fakes any success, so a
//     result is valid if the guard is still intact afterward.
//  3. The store then reopens the database from its files, with a new guard; see reopen.go. Opening flushes the
//     log to SSTables and syncs them. Data that a failed sync has left in the page cache is therefore either
//     made durable or never served.
//  4. A compaction that runs out of space does not break the guard, because Pebble discards its output and
//     keeps the old tables. The guard returns that error after a pause, because Pebble retries immediately, and
//     the store rejects values for a while. Compactions get the error before the disk is really full, which
//     leaves space for the log.
//  5. A failure to delete or read a file does not break the guard, because Pebble survives those errors. See
//     suspects.go and deletions.go.
//  6. Neither does a failure to create an SSTable because the directory is missing. Pebble gets that error
//     after a pause, and reads continue. See placement.go.
//
// Because the guard hides write failures, Pebble calls Fatalf only if one of its invariants is violated. Our
// Fatalf breaks the guard and then returns, like the one in Pebble's own tests. Whatever Pebble does next can
// affect neither the files nor a reply.

// fault describes a failed write operation on the file system.
type fault struct {
	op, path string
	err      error
	sync     bool // It is unknown which earlier writes have reached the disk.
}

func (f *fault) Error() string { return fmt.Sprintf("%s %s: %v", f.op, f.path, f.err) }
func (f *fault) Unwrap() error { return f.err }

// isDiskFull reports whether err means that the disk is full.
func isDiskFull(err error) bool {
	return oserr.DiskFull(err) || errors.Is(err, kv.ErrFull)
}

// errBroken is returned if Pebble tries to read a file through a broken guard.
var errBroken = errors.New("the store is closed after a disk error")

// guard is a [vfs.FS] wrapper that hides write failures from Pebble, following the rules above.
type guard struct {
	vfs.FS
	short func()         // called when a compaction runs out of space
	spare func(int) bool // reports whether a compaction may write that many bytes; nil means always
	pause time.Duration  // the delay before an error is returned to Pebble
	// suspect, if set, is called with the path of each table that a read has found damaged. failedReads limits
	// the rate of failing reads.
	suspect     func(path string)
	failedReads *rate.Limiter
	ended       chan struct{} // closed when the guard breaks

	writing sync.RWMutex // read-locked during each write operation
	broken  atomic.Pointer[fault]
}

func newGuard(fs vfs.FS, short func(), pause time.Duration) *guard {
	return &guard{FS: fs, short: short, pause: pause, ended: make(chan struct{}), failedReads: rate.NewLimiter(corruptRate, corruptRate)}
}

// fault returns the failure that broke the guard, or nil if the guard is intact.
func (g *guard) fault() *fault { return g.broken.Load() }

// fail breaks the guard, unless it is broken already.
func (g *guard) fail(f *fault) {
	if g.broken.CompareAndSwap(nil, f) {
		close(g.ended)
	}
}

// settle waits until all write operations in progress have finished and recorded any fault. A broken guard
// starts no new ones.
func (g *guard) settle() {
	g.writing.Lock()
	defer g.writing.Unlock()
}

// compaction is the write category of the files that Pebble's compactions create.
const compaction vfs.DiskWriteCategory = "pebble-compaction"

// change runs the write operation do. If made is false, the guard is broken, and the caller must fake success.
// Otherwise err is the real result, which is safe to return to Pebble.
func (g *guard) change(op, path string, category vfs.DiskWriteCategory, do func() error) (made bool, err error) {
	made, err = g.attempt(op, path, category, do)
	if err == nil {
		return made, nil
	}
	if isDiskFull(err) {
		g.short()
	}
	select {
	case <-g.ended:
		return false, nil
	case <-time.After(g.pause):
		return true, err
	}
}

// attempt runs the write operation do unless the guard is broken. It returns the error if a compaction ran out
// of space or an SSTable's directory is missing (rules 4 and 6). Any other failure breaks the guard.
func (g *guard) attempt(op, path string, category vfs.DiskWriteCategory, do func() error) (made bool, err error) {
	g.writing.RLock()
	defer g.writing.RUnlock()
	if g.broken.Load() != nil {
		return false, nil
	}
	err = do()
	if err == nil {
		return true, nil
	}
	compactionLacksSpace := isDiskFull(err) && category == compaction
	tableLacksDirectory := isMissing(err) && isTable(path)
	if compactionLacksSpace || tableLacksDirectory {
		return false, err
	}
	g.fail(&fault{op: op, path: path, err: err, sync: op == "sync" || op == "close"})
	return false, nil
}

// changeDir runs an operation that modifies a directory, and fakes success if the guard is broken.
func (g *guard) changeDir(op, path string, do func() error) error {
	_, err := g.change(op, path, "", do)
	return err
}

// opened calls open, and wraps the file so that its writes are guarded. If the guard is broken, it returns a
// file that discards all writes.
func (g *guard) opened(op, path string, category vfs.DiskWriteCategory, open func() (vfs.File, error)) (vfs.File, error) {
	var f vfs.File
	made, err := g.change(op, path, category, func() (err error) {
		f, err = open()
		return err
	})
	if err != nil {
		return nil, err
	}
	if !made {
		f = &sink{name: g.PathBase(path)}
	}
	return &guardedFile{File: f, guard: g, path: path, category: category}, nil
}

func (g *guard) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return g.opened("create", path, category, func() (vfs.File, error) { return g.FS.Create(path, category) })
}

func (g *guard) OpenReadWrite(path string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return g.opened("open", path, category, func() (vfs.File, error) {
		return g.FS.OpenReadWrite(path, category, opts...)
	})
}

func (g *guard) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return g.opened("reuse", to, category, func() (vfs.File, error) { return g.FS.ReuseForWrite(from, to, category) })
}

func (g *guard) Link(from, to string) error {
	return g.changeDir("link", to, func() error { return g.FS.Link(from, to) })
}

func (g *guard) Rename(from, to string) error {
	return g.changeDir("rename", to, func() error { return g.FS.Rename(from, to) })
}

func (g *guard) MkdirAll(path string, perm os.FileMode) error {
	return g.changeDir("create", path, func() error { return g.FS.MkdirAll(path, perm) })
}

func (g *guard) Remove(path string) error    { return g.remove(path, g.FS.Remove) }
func (g *guard) RemoveAll(path string) error { return g.remove(path, g.FS.RemoveAll) }

func (g *guard) remove(path string, remove func(string) error) (err error) {
	g.writing.RLock()
	defer g.writing.RUnlock()
	if g.broken.Load() == nil {
		err = remove(path)
	}
	return err
}

func (g *guard) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	if g.broken.Load() != nil {
		return nil, errBroken
	}
	return g.FS.Open(path, opts...)
}

func (g *guard) OpenDir(path string) (vfs.File, error) {
	if g.broken.Load() != nil {
		return &sink{name: g.PathBase(path)}, nil
	}
	f, err := g.FS.OpenDir(path)
	if err != nil {
		return nil, err
	}
	return &guardedFile{File: f, guard: g, path: path}, nil
}

// Lock does nothing, because the store holds its own directory lock, which outlives each engine.
func (g *guard) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

func (g *guard) Unwrap() vfs.FS { return g.FS }

// guardedFile is a writable file or a directory whose writes and syncs go through the guard.
type guardedFile struct {
	vfs.File
	guard    *guard
	path     string
	category vfs.DiskWriteCategory
}

func (f *guardedFile) change(op string, do func() error) error {
	_, err := f.guard.change(op, f.path, f.category, do)
	return err
}

func (f *guardedFile) Write(p []byte) (int, error) {
	n := 0
	made, err := f.guard.change("write", f.path, f.category, func() (err error) {
		if spare := f.guard.spare; f.category == compaction && spare != nil && !spare(len(p)) {
			return syscall.ENOSPC
		}
		n, err = f.File.Write(p)
		return err
	})
	if !made {
		n = len(p)
	}
	return n, err
}

func (f *guardedFile) WriteAt(p []byte, offset int64) (int, error) {
	n := 0
	made, err := f.guard.change("write", f.path, f.category, func() (err error) {
		n, err = f.File.WriteAt(p, offset)
		return err
	})
	if !made {
		n = len(p)
	}
	return n, err
}

func (f *guardedFile) Sync() error     { return f.change("sync", f.File.Sync) }
func (f *guardedFile) SyncData() error { return f.change("sync", f.File.SyncData) }

func (f *guardedFile) SyncTo(length int64) (full bool, err error) {
	made, err := f.guard.change("sync", f.path, f.category, func() (err error) {
		full, err = f.File.SyncTo(length)
		return err
	})
	return full || !made, err
}

// Preallocate tries to reserve disk space. It is only an optimization, so a failure does not break the guard.
func (f *guardedFile) Preallocate(offset, length int64) error {
	if f.guard.fault() == nil {
		_ = f.File.Preallocate(offset, length)
	}
	return nil
}

// Close closes the underlying file even if the guard is broken. An error breaks the guard.
func (f *guardedFile) Close() error {
	err := f.File.Close()
	if err != nil {
		f.guard.fail(&fault{op: "close", path: f.path, err: err, sync: true})
	}
	return nil
}

// sink stands in for a file that could not be created. It discards writes, and fails reads.
type sink struct {
	name string
	size int64
}

func (s *sink) Write(p []byte) (int, error) {
	s.size += int64(len(p))
	return len(p), nil
}

func (s *sink) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }
func (s *sink) Read([]byte) (int, error)               { return 0, errBroken }
func (s *sink) ReadAt([]byte, int64) (int, error)      { return 0, errBroken }
func (s *sink) Close() error                           { return nil }
func (s *sink) Sync() error                            { return nil }
func (s *sink) SyncData() error                        { return nil }
func (s *sink) SyncTo(int64) (bool, error)             { return true, nil }
func (s *sink) Prefetch(int64, int64) error            { return nil }
func (s *sink) Preallocate(int64, int64) error         { return nil }
func (s *sink) Fd() uintptr                            { return vfs.InvalidFd }
func (s *sink) Stat() (vfs.FileInfo, error)            { return sinkInfo{s}, nil }

// sinkInfo implements [vfs.FileInfo].
type sinkInfo struct{ s *sink }

func (i sinkInfo) Name() string           { return i.s.name }
func (i sinkInfo) Size() int64            { return i.s.size }
func (i sinkInfo) Mode() os.FileMode      { return 0o644 }
func (i sinkInfo) ModTime() time.Time     { return time.Time{} }
func (i sinkInfo) IsDir() bool            { return false }
func (i sinkInfo) Sys() any               { return nil }
func (i sinkInfo) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }
