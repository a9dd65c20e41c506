package main

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// An export writes to a hidden file beside its destination, and holds a lock on it. If it is killed, a later export
// into that directory removes the file. Some network file systems do not show locks to other machines, so an unlocked
// file counts as abandoned only if it is for the same destination, or has not changed for abandonedAfter.

const abandonedAfter = time.Hour

// unfinishedExport matches the names of these files.
var unfinishedExport = regexp.MustCompile(`^\.unfinished-export-[0-9a-f]{8}-\d+$`)

// unfinishedPrefix returns how the names of a destination's files begin. Its own name may be too long for that.
func unfinishedPrefix(destination string) string {
	return fmt.Sprintf(".unfinished-export-%08x-", crc32.ChecksumIEEE([]byte(filepath.Base(destination))))
}

// createUnfinishedExport returns a new file for a destination, which is locked until it is closed.
func createUnfinishedExport(destination string) (*os.File, error) {
	for {
		f, err := os.CreateTemp(filepath.Dir(destination), unfinishedPrefix(destination))
		if err != nil {
			return nil, err
		}
		lockFile(f)
		if _, err := os.Lstat(f.Name()); !errors.Is(err, fs.ErrNotExist) {
			return f, nil
		}
		_ = f.Close() // Another export has removed it before it was locked.
	}
}

// removeAbandonedExports removes the files of killed exports beside a destination. It skips those that it may not
// remove, which belong to other users.
func removeAbandonedExports(destination string) {
	dir := filepath.Dir(destination)
	entries, _ := os.ReadDir(dir) // The directory may be write-only.
	for _, e := range entries {
		if !unfinishedExport.MatchString(e.Name()) {
			continue
		}
		info, err := e.Info()
		if err != nil || !info.Mode().IsRegular() {
			continue
		}
		if strings.HasPrefix(e.Name(), unfinishedPrefix(destination)) || time.Since(info.ModTime()) > abandonedAfter {
			removeUnlessLocked(filepath.Join(dir, e.Name()))
		}
	}
}
