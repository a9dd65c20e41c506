package server

import (
	"os"
	"runtime"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv/pebblekv"
	"github.com/thunderdb/thunderdb/txn/spill"
)

// spillDirs returns the directories for the temporary files of exports, in order of preference. That of a disk store
// comes first, because it is often the only writable one.
func (i *instance) spillDirs() []*spill.Dir {
	var dirs []*spill.Dir
	if store, ok := i.store.(*pebblekv.Store); ok && i.Store.kind() == storeDisk {
		dirs = append(dirs, spill.NewDir(i.Store.dir(), func() int64 {
			free, _ := store.Room()
			return free
		}))
	}
	paths := []string{os.TempDir()}
	if os.Getenv("TMPDIR") == "" && runtime.GOOS != "windows" {
		paths = append(paths, "/var/tmp") // /tmp is often in memory
	}
	for _, path := range paths {
		if !sharesFileSystem(path, dirs) {
			dirs = append(dirs, spill.NewDir(path, func() int64 { return spareBytes(path) }))
		}
	}
	return dirs
}

// sharesFileSystem reports whether files in path would get around the space limit of one of dirs. It takes file
// systems of exactly the same size for one, because an overlay has another device than the disk below it.
func sharesFileSystem(path string, dirs []*spill.Dir) bool {
	own, err := vfs.Default.GetDiskUsage(path)
	if err != nil {
		return false
	}
	for _, dir := range dirs {
		if other, err := vfs.Default.GetDiskUsage(dir.Name); err == nil && other.TotalBytes == own.TotalBytes {
			return true
		}
	}
	return false
}

// spareBytes returns the free space of a file system, without a reserve for other programs.
func spareBytes(path string) int64 {
	usage, err := vfs.Default.GetDiskUsage(path)
	if err != nil {
		return 0
	}
	return int64(usage.AvailBytes) - min(int64(usage.TotalBytes)/5, gib)
}
