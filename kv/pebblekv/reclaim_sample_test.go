package pebblekv

import (
	"fmt"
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

func TestSampleReadsLittleOfCompressedStore(t *testing.T) {
	t.Parallel()
	cfg := idleConfig(vfs.NewMem())
	cfg.memTable = 4 << 20
	cfg.manualCompactions = true
	s := openIdle(t, cfg)
	version := kv.Version{Time: kv.Reading(time.Now().UnixMilli())}
	value := make([]byte, 500)
	entries := entriesOf(60_000, func(i int) kv.Entry { return kv.Entry{Key: fmt.Append(nil, i), Value: value, Version: version} })
	s.fill(entries[1000:])
	s.apply(entries[:1000])
	must(t, s.engine.compactJournal())
	s = s.reopen()
	before := s.cfg.meter.prompt.Load()
	s.checkAfter(time.Hour)
	if read := s.cfg.meter.prompt.Load() - before; read == 0 || read > s.reclaim.scanBytes()/4 {
		t.Errorf("%d of %d bytes were read", read, s.reclaim.scanBytes())
	}
}

func TestSampleIgnoresGarbageOfDerivedRecords(t *testing.T) {
	t.Parallel()
	cfg := idleConfig(vfs.NewMem())
	cfg.manualCompactions = true
	s := openIdle(t, cfg)
	s.fill(entriesOf(100, func(i int) kv.Entry { return wideEntry(i, 1000) }))
	for range 3 {
		must(t, s.engine.db.Set(timedKey(0, nil), wideEntry(0, 50_000).Value, nil))
		must(t, s.engine.db.Flush())
	}
	s.clock = s.clock.Add(time.Hour) // The store is idle again.
	plan, err := s.reclaim.plan(t.Context())
	must(t, err)
	if due, err := s.reclaim.sample(t.Context(), plan); due || err != nil {
		t.Errorf("the sample returns %t, %v; want false, nil", due, err)
	}
	plan.probes = probesOf(plan.upper)
	if due, err := s.reclaim.sample(t.Context(), plan); !due || err != nil {
		t.Errorf("a sample of the derived records returns %t, %v", due, err)
	}
}
