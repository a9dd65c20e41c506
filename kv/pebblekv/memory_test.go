package pebblekv

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestHeadsLeaveMemoryForFiltersAndMemtables(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	m := newCacheMemory(128*mib, 0)
	defer m.blocks.Unref()
	for _, test := range []struct {
		name            string
		memTables, rows int64
		stored          counts
		want            int64
	}{
		{name: "empty", memTables: 64 * mib, want: 56 * mib},
		{name: "with rows", memTables: 32 * mib, rows: 32 * mib, want: 56 * mib},
		{name: "many keys", memTables: 32 * mib, stored: counts{entries: 8 * mib}, want: 56 * mib},
		{name: "large values", memTables: 32 * mib, stored: counts{bytes: 2048 * mib}, want: 56 * mib},
		{name: "more filters than memory", stored: counts{entries: 100 * mib}, want: 16 * mib},
	} {
		m.rowBytes.Store(test.rows)
		if got := m.headLimit(test.memTables, test.stored); got != test.want {
			t.Errorf("%s: the limit is %d MiB, want %d", test.name, got/mib, test.want/mib)
		}
	}
}

func TestHeadsStayWithinTheCacheAndReturnItsMemory(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	if err := s.Apply(t.Context(), wideEntries(15_000, shortValue), nil); err != nil {
		t.Fatal(err)
	}
	e := s.now.Load().engine
	reserved := func() int64 {
		e.memory.mu.Lock()
		defer e.memory.mu.Unlock()
		return int64(len(e.memory.releases)) * e.cache / borrowSteps
	}
	if got := reserved(); got < e.cache/10 || got > e.cache*3/4 {
		t.Errorf("the heads have reserved %d bytes of a cache of %d, of which memtables take a quarter", got, e.cache)
	}
	e.cached.clear()
	if got := reserved(); got != 0 {
		t.Errorf("without heads, %d bytes are reserved", got)
	}
}
