package pebblekv

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// blocksRead counts the blocks that lookups and iterators have used.
func (s *idleStore) blocksRead() int64 {
	cache := s.engine.db.Metrics().BlockCache
	return cache.Hits + cache.Misses
}

func TestSampleReadsLittleOfLargeStore(t *testing.T) {
	t.Parallel()
	cfg := idleConfig(vfs.NewMem())
	cfg.memTable = 4 << 20
	cfg.manualCompactions = true
	s := openIdle(t, cfg)
	entries := entriesOf(4000, func(i int) kv.Entry { return wideEntry(i, 10_000) }) // Each is a block.
	full := s.fill(entries)
	s.delete(entries[:len(entries)/50])
	s = s.reopen()
	before := s.blocksRead()
	s.checkAfter(time.Hour)
	if read := s.blocksRead() - before; read == 0 || read > 25*sampleSteps {
		t.Errorf("%d of %d blocks were read", read, len(entries))
	}
	s.delete(entries[:len(entries)/6])
	s = s.reopen()
	s.checkAfter(time.Hour)
	s.wantTablesAtMost(full * 88 / 100)
}
