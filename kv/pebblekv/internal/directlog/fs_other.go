//go:build !linux

package directlog

import "github.com/cockroachdb/pebble/v2/vfs"

// New returns an FS whose logs are ordinary files, because direct syncs need Linux.
func New() FS { return ordinaryFS{vfs.Default} }
