package pebblekv

import (
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// missingError says that a path no longer leads to the directory or file that the store has opened.
type missingError struct{ path string }

func (e *missingError) Error() string {
	return fmt.Sprintf("%v: %s was deleted, moved or replaced while in use", kv.ErrUnavailable, e.path)
}

func (e *missingError) Unwrap() error { return kv.ErrUnavailable }

func isMissing(err error) bool { return errors.As(err, new(*missingError)) }

// fileID identifies a file for as long as it is open.
type fileID struct {
	device vfs.DeviceID
	inode  uint64
}

// anchor is an open directory or file that must stay at its path.
type anchor struct {
	fs   vfs.FS
	path string
	file vfs.File
	// identifiable is true if the file system reports usable inode numbers and link counts. Otherwise only the
	// existence of path is checked.
	identifiable bool
}

func newAnchor(fileSystem vfs.FS, path string, file vfs.File) *anchor {
	a := &anchor{fs: fileSystem, path: path, file: file}
	if info, err := fileSystem.Stat(path); err == nil {
		id, deleted := identify(info)
		same, _ := a.is(info)
		a.identifiable = id != fileID{} && !deleted && same
	}
	return a
}

// is reports whether other describes the open file. It does not cache the file's inode number, because some
// file systems change it.
func (a *anchor) is(other vfs.FileInfo) (bool, error) {
	info, err := a.file.Stat()
	if err != nil {
		return false, err
	}
	ownID, _ := identify(info)
	otherID, _ := identify(other)
	return ownID == otherID, nil
}

// check returns a *missingError if the file is not at its path, and another error if that is unknown.
func (a *anchor) check() error {
	info, err := a.fs.Stat(a.path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return &missingError{a.path}
	}
	if err != nil {
		return err
	}
	if !a.identifiable {
		return nil
	}
	same, err := a.is(info)
	gone := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESTALE) // Network file systems forget deleted files.
	replaced := err == nil && !same
	if gone || replaced {
		return &missingError{a.path}
	}
	return err
}

// deleted reports whether the file's last link is known to be gone, so that it cannot be moved back.
func (a *anchor) deleted() bool {
	info, err := a.file.Stat()
	if err != nil {
		return false
	}
	_, deleted := identify(info)
	return a.identifiable && deleted
}

// directories keeps the store's directory and Pebble's directory open, to detect if either is deleted, moved or
// replaced. It is safe for concurrent use.
type directories struct{ anchors atomic.Pointer[[]*anchor] }

func (d *directories) hold(fileSystem vfs.FS, paths ...string) error {
	var anchors []*anchor
	defer d.anchors.Store(&anchors)
	for _, path := range paths {
		dir, err := fileSystem.OpenDir(path)
		if err != nil {
			return unavailable(err)
		}
		anchors = append(anchors, newAnchor(fileSystem, path, dir))
	}
	return nil
}

// check verifies that each directory is still at its path, and returns the first error.
func (d *directories) check() error {
	anchors := d.anchors.Load()
	if anchors == nil {
		return nil
	}
	for _, a := range *anchors {
		if err := a.check(); err != nil {
			return err
		}
	}
	return nil
}

func (d *directories) release() {
	if anchors := d.anchors.Swap(nil); anchors != nil {
		for _, a := range *anchors {
			_ = a.file.Close() // Nothing was written through it.
		}
	}
}
