package pebblekv

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

func TestIdlePassShrinksLogs(t *testing.T) {
	t.Parallel()
	// A file system in memory does not keep the size of a log that is reused.
	s := openIdle(t, small(t.TempDir(), vfs.Default))
	entries := entriesOf(4, func(i int) kv.Entry { return wideEntry(i, 2<<20) })
	s.fill(entries)
	s.delete(entries[1:])
	s.checkAfter(time.Hour)
	// Pebble preallocates a log at its second write.
	later := []kv.Entry{wideEntry(10, 100), wideEntry(11, 100)}
	s.apply(later[:1])
	s.apply(later[1:])

	dir := s.cfg.path(databaseName)
	names, err := s.cfg.fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	var logBytes int64
	for _, name := range names {
		info, err := os.Stat(filepath.Join(dir, name))
		if err == nil && strings.HasSuffix(name, ".log") {
			logBytes += allocatedBytes(info)
		}
	}
	if logBytes >= s.cfg.memTable {
		t.Errorf("the logs take %d bytes, want less than a memtable of %d", logBytes, s.cfg.memTable)
	}

	m := newModel()
	m.acknowledged(later)
	m.acknowledged(entries[:1])
	m.acknowledged(entriesOf(3, func(i int) kv.Entry { return deletionOf(entries[i+1]) }))
	m.check(t, s.reopen().Store)
}
