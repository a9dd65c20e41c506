// Package directlog syncs Pebble's write-ahead log without blocking a thread.
//
// A thread that blocks in fdatasync makes Go's scheduler wake another, and both are switched again when it
// returns. Instead, a log here keeps small appends in memory. Its sync submits them as one write with O_DIRECT
// and O_DSYNC through Linux's io_submit, and waits for the result in Go's network poller. The file gets the
// same bytes either way, followed by zeros up to the end of a block.
//
// The ordinary write and fdatasync are used for large appends, for those that grow the file, and wherever the
// system, the file system or a seccomp filter does not allow the direct write.
package directlog

import "github.com/cockroachdb/pebble/v2/vfs"

// FS is the operating system's file system, on which new logs are synced directly if possible.
//
// Bytes that are written to a log but not synced may be lost when it is closed. WriteAt on a log may only write
// zeros at or after the end of what Write has written.
type FS interface {
	vfs.FS
	// Close releases the resources of the FS. All of its logs must be closed first.
	Close()
}

// ordinaryFS is an FS whose logs are ordinary files.
type ordinaryFS struct{ vfs.FS }

func (ordinaryFS) Close() {}
