package pebblekv

import (
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// BenchmarkDerivedCost makes the same small writes, in turns, to a store with derived records and to one without.
// It reports the ratio of their CPU times, which include flushes and compactions.
func BenchmarkDerivedCost(b *testing.B) {
	for _, load := range []derivedLoad{
		{name: "writers=1", writers: 1, batch: 1, calls: 200, keys: 1 << 40},
		{name: "writers=50", writers: 50, batch: 1, calls: 100, keys: 1 << 40},
		{name: "writers=50/overwrites", writers: 50, batch: 1, calls: 100, keys: 20_000},
		{name: "batch=1000", writers: 1, batch: 1000, calls: 10, keys: 1 << 40},
	} {
		b.Run(load.name, func(b *testing.B) {
			var stores [2]*Store
			for i := range stores {
				cfg, err := Options{}.config(b.TempDir())
				if err != nil {
					b.Fatal(err)
				}
				cfg.skipDerived = i == 0
				stores[i] = mustOpen(b, cfg)
				b.Cleanup(func() { _ = stores[i].Close() })
			}
			var cpu [2]time.Duration
			var written uint64
			for turn := 0; b.Loop(); turn++ {
				entries := make([]kv.Entry, load.writers*load.calls*load.batch)
				for i := range entries {
					written++
					entries[i] = benchEntry(written%load.keys, 36)
					entries[i].Version.Time = kv.Reading(time.Now().UnixMilli())
				}
				for _, i := range []int{turn % 2, 1 - turn%2} {
					cpu[i] += load.write(b, stores[i], entries)
				}
			}
			b.ReportMetric(float64(cpu[0])/float64(written), "without-cpu-ns")
			b.ReportMetric(float64(cpu[1])/float64(cpu[0]), "cpu-ratio")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// derivedLoad is one turn of BenchmarkDerivedCost.
type derivedLoad struct {
	name                  string
	writers, batch, calls int
	keys                  uint64
}

// write returns the CPU time that the entries take.
func (l derivedLoad) write(b *testing.B, s *Store, entries []kv.Entry) time.Duration {
	began := cpuTime()
	var writers sync.WaitGroup
	for writer := range l.writers {
		writers.Go(func() {
			for call := range l.calls {
				first := (writer*l.calls + call) * l.batch
				if err := s.Apply(b.Context(), entries[first:first+l.batch], nil); err != nil {
					b.Error(err)
				}
			}
		})
	}
	writers.Wait()
	rest(s.now.Load().engine.db)
	return cpuTime() - began
}
