//go:build unix

package pebblekv

import (
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// identify returns the identity of a file, and whether its last name was deleted. Both are zero if the file system
// does not tell.
func identify(info vfs.FileInfo) (id fileID, deleted bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return fileID{}, false
	}
	return fileID{device: info.DeviceID(), inode: stat.Ino}, stat.Nlink == 0
}
