package integrity

import (
	"errors"
	"io"
	"io/fs"
	"syscall"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// alignment is that of a direct read, in memory and in the file.
const alignment = 4096

// OpenUncached opens a file whose ReadAt bypasses the page cache, if the file system allows that. So it sees what
// is on the disk, and displaces nothing. The file is not safe for concurrent use.
func OpenUncached(fileSystem vfs.FS, path string) (vfs.File, error) {
	f, err := fileSystem.Open(path)
	if err != nil || fileSystem != vfs.Default {
		return f, err
	}
	fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_DIRECT|syscall.O_CLOEXEC, 0)
	if err != nil {
		return f, nil // The ordinary file is the fallback.
	}
	buffer := make([]byte, chunkSize+alignment)
	skip := int(-uintptr(unsafe.Pointer(&buffer[0])) % alignment)
	return &uncachedFile{File: f, path: path, fd: fd, window: buffer[skip : skip : skip+chunkSize]}, nil
}

type uncachedFile struct {
	vfs.File
	path   string
	fd     int
	window []byte // It holds the bytes that were read last.
	start  int64  // It is the offset of window in the file.
}

func (f *uncachedFile) ReadAt(p []byte, offset int64) (int, error) {
	done := 0
	for done < len(p) {
		at := offset + int64(done)
		err := f.moveWindow(at)
		if errors.Is(err, syscall.EINVAL) { // The device needs another alignment.
			return f.File.ReadAt(p, offset)
		}
		if err != nil {
			return done, err
		}
		done += copy(p[done:], f.window[at-f.start:])
	}
	return done, nil
}

// moveWindow makes the window hold the byte at an offset.
func (f *uncachedFile) moveWindow(offset int64) error {
	holds := func() bool { return f.start <= offset && offset < f.start+int64(len(f.window)) }
	if holds() {
		return nil
	}
	f.start = offset / alignment * alignment
	err := f.fill(cap(f.window))
	if err != nil { // The bad sector may belong to a later block.
		err = f.fill(alignment)
	}
	if err != nil {
		return &fs.PathError{Op: "read", Path: f.path, Err: err}
	}
	if !holds() {
		return io.EOF
	}
	return nil
}

func (f *uncachedFile) fill(size int) error {
	for {
		n, err := syscall.Pread(f.fd, f.window[:size], f.start)
		f.window = f.window[:max(n, 0)]
		if !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

func (f *uncachedFile) Close() error { return errors.Join(syscall.Close(f.fd), f.File.Close()) }
