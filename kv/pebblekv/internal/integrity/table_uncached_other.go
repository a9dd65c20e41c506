//go:build !linux

package integrity

import "github.com/cockroachdb/pebble/v2/vfs"

// OpenUncached opens a file for reading. Only on Linux does it bypass the page cache.
func OpenUncached(fs vfs.FS, path string) (vfs.File, error) { return fs.Open(path) }
