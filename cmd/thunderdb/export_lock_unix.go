//go:build unix

package main

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// lockFile waits for an exclusive lock, which lasts until the file is closed. If the file system has no locks,
// removeUnlessLocked gets none either.
func lockFile(f *os.File) {
	for errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_EX), unix.EINTR) {
		continue
	}
}

// removeUnlessLocked removes a file if it can lock it.
func removeUnlessLocked(name string) {
	f, err := os.OpenFile(name, os.O_WRONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0) // NFS locks only files that are open for writing.
	if err != nil {
		return
	}
	defer f.Close()
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
		_ = os.Remove(name) // The next export tries again.
	}
}

// renameAndClose renames a synced file while it is still locked.
func renameAndClose(f *os.File, name string) error {
	if err := os.Rename(f.Name(), name); err != nil {
		return err
	}
	_ = f.Close() // Sync has reported any failure to write.
	return nil
}
