package pebblekv

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// With one partition, all keys are in one part that is several times the size of the reserve, as
// every part is on a large disk.
func TestReclaimsPartLargerThanReserve(t *testing.T) {
	t.Parallel()
	const size, value = 48 << 20, 20_000
	cfg := small(filepath.Join(mountSmall(t, size), "store"), vfs.Default)
	cfg.partitions, cfg.memTable = 1, minMemTable
	s, m := mustOpen(t, cfg), newModel()
	defer s.Close()
	const keys = size * 7 / 10 / value
	entry := func(i int) kv.Entry {
		e := wideEntry(i, value)
		e.Key = fmt.Appendf(nil, "%06d", i)
		return e
	}
	for i := range keys {
		untilTaken(t, s, m, entry(i))
	}
	for i := 0; i < keys; i += 5 {
		untilTaken(t, s, m, deletionOf(entry(i)))
	}
	e := s.now.Load().engine
	if err := e.reclaimer.compactAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, want := e.db.Metrics().Table.Local.LiveSize, uint64(keys*value*85/100); got > want {
		t.Errorf("the tables have %d bytes, want at most %d", got, want)
	}
	m.check(t, s)
}
