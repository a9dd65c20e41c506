package pebblekv

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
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

func TestUsualMemtablesTakeNothingFromTheCache(t *testing.T) {
	t.Parallel()
	const cache, memTable = 8 << 20, 4 << 20
	m := newCacheMemory(cache, memTable)
	defer m.blocks.Unref()
	if with, without := m.headLimit(2*memTable, counts{}), m.headLimit(0, counts{}); with != without {
		t.Errorf("two memtables lower the limit of the heads from %d to %d bytes", without, with)
	}
	release := m.blocks.Reserve(2 * memTable) // Pebble charges its memtables in this way.
	defer release()
	m.allowFor(2 * memTable)
	checkCapacity(t, m.blocks, cache)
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
	if got := reserved(); got < e.cache/10 || got > e.cache*7/8 {
		t.Errorf("the heads have reserved %d bytes of a cache of %d, of which an eighth must remain for blocks", got, e.cache)
	}
	e.cached.clear()
	if got := reserved(); got != 0 {
		t.Errorf("without heads, %d bytes are reserved", got)
	}
}

// If an upgrade of Pebble fails this test, newBlockCache needs another way to choose the number of shards.
func TestPebbleEnlargesACacheByANegativeReservation(t *testing.T) {
	t.Parallel()
	const created, enlarged = 1 << 20, 8 << 20
	blocks := pebble.NewCache(created)
	defer blocks.Unref()
	enlargeCache(blocks, enlarged)
	checkCapacity(t, blocks, enlarged)
}

// checkCapacity fills a block cache, and requires that it then holds about want bytes. The cache's MaxSize ignores
// reservations, so it is wrong on machines where newBlockCache enlarges the cache.
func checkCapacity(t *testing.T, blocks *pebble.Cache, want int64) {
	t.Helper()
	const valueBytes = 16 << 10
	values := 2 * want / valueBytes
	db, err := pebble.Open("store", &pebble.Options{FS: vfs.NewMem(), Cache: blocks, MemTableSize: 256 << 10, DisableAutomaticCompactions: true})
	must(t, err)
	defer db.Close()

	batch := db.NewBatch()
	for i := range values {
		must(t, batch.Set(fmt.Append(nil, i), make([]byte, valueBytes), nil))
	}
	must(t, batch.Commit(pebble.NoSync))
	must(t, db.Flush())
	for i := range values {
		_, value, err := db.Get(fmt.Append(nil, i))
		must(t, err)
		must(t, value.Close())
	}
	if cached := blocks.Size(); cached < want*3/4 || cached > want*5/4 {
		t.Errorf("after reading twice its size, a cache of %d bytes holds %d", want, cached)
	}
}
