package pebblekv

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The rest of the process needs file descriptors too.
func TestStoreWithManyTablesKeepsFewFilesOpen(t *testing.T) {
	if raceEnabled {
		t.Skip("one goroutine writes and reads")
	}
	t.Parallel()
	cfg := small(t.TempDir(), vfs.Default)
	cfg.noSync, cfg.openTables = true, 1 // Pebble raises the limit to 64.
	s := mustOpen(t, cfg)
	defer s.Close()
	const entries, size = 700, 16 << 10
	for n := range entries {
		if err := put(s, wideEntry(n, size)); err != nil {
			t.Fatal(err)
		}
	}
	for n := range entries {
		if _, err := s.Get(context.Background(), wideEntry(n, size).Key, nil); err != nil {
			t.Fatal(err)
		}
	}
	tables, err := os.ReadDir(cfg.path(databaseName))
	if err != nil || len(tables) < 150 {
		t.Fatalf("ReadDir = %d files, %v; want at least 150 for a meaningful test", len(tables), err)
	}
	// Pebble closes the other tables in the background.
	most := 64 + 20 // with the logs, and the tables of compactions
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		open := openFiles(t, cfg.dir)
		if open <= most {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d files stay open of %d, want %d at most", open, len(tables), most)
		}
	}
}

// openFiles returns how many files below a directory this process has open.
func openFiles(t *testing.T, dir string) int {
	t.Helper()
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	open := 0
	for _, file := range files {
		if to, err := os.Readlink("/proc/self/fd/" + file.Name()); err == nil && strings.HasPrefix(to, dir) {
			open++
		}
	}
	return open
}
