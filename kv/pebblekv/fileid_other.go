//go:build !unix

package pebblekv

import "github.com/cockroachdb/pebble/v2/vfs"

// identify returns zero values. It is not needed on Windows, where open files and their directories cannot be
// deleted or moved.
func identify(vfs.FileInfo) (id fileID, deleted bool) { return fileID{}, false }
