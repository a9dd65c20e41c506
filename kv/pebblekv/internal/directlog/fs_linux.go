package directlog

import (
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// New returns an FS. Its logs take turns to sync, so each database needs its own.
func New() FS {
	q, err := newQueue()
	if err != nil {
		return ordinaryFS{vfs.Default}
	}
	return &directFS{FS: vfs.Default, queue: q}
}

type directFS struct {
	vfs.FS
	queue *queue
}

func (fs *directFS) Close() { fs.queue.close() }

func (fs *directFS) Unwrap() vfs.FS { return fs.FS }

func (fs *directFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(path, category)
	if err != nil {
		return nil, err
	}
	return fs.wrap(f, path), nil
}

func (fs *directFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.ReuseForWrite(from, to, category)
	if err != nil {
		return nil, err
	}
	return fs.wrap(f, to), nil
}

// wrap returns f, which has just been opened, as a direct log if it can be one.
func (fs *directFS) wrap(f vfs.File, path string) vfs.File {
	if !strings.HasSuffix(path, ".log") || !overwritesInPlace(path) {
		return f
	}
	info, err := f.Stat()
	if err != nil {
		return f
	}
	direct, err := unix.Open(path, unix.O_WRONLY|unix.O_DIRECT|unix.O_DSYNC|unix.O_CLOEXEC, 0)
	if err != nil {
		return f
	}
	return newLog(f, path, info.Size(), &directFile{fd: direct, queue: fs.queue})
}

// overwritesInPlace reports whether a file is on ext4 or XFS. A copy-on-write file system needs free space
// to overwrite a block. A full disk would then fail a sync instead of a write, which the store treats as worse.
func overwritesInPlace(path string) bool {
	var stat unix.Statfs_t
	if unix.Statfs(path, &stat) != nil {
		return false
	}
	return stat.Type == unix.EXT4_SUPER_MAGIC || stat.Type == unix.XFS_SUPER_MAGIC
}

// directFile is a file that is open with O_DIRECT and O_DSYNC.
type directFile struct {
	fd    int
	queue *queue
}

func (f *directFile) writeDurably(p []byte, offset int64) error {
	return f.queue.write(f.fd, p, offset)
}

func (f *directFile) Close() error { return unix.Close(f.fd) }
