package pebblekv

import (
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// BenchmarkNextMillion loads eleven million 72-byte records, and compares the cost of a million
// in a store of one million with that in a store of eight to ten. The latter is an average,
// because compactions come in waves.
func BenchmarkNextMillion(b *testing.B) {
	const million, window = 1_000_000, 100_000
	for b.Loop() {
		s, err := Open(b.TempDir(), Options{CacheBytes: 192 << 20, MemTableBytes: 32 << 20})
		if err != nil {
			b.Fatal(err)
		}
		var cost [11]throughput
		for first := 0; first < len(cost)*million; first += window {
			loadWindow(b, s, first, window, &cost[first/million])
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(cost[1].took.Seconds(), "s-at-1M")
		b.ReportMetric(float64(cost[8].took+cost[9].took+cost[10].took)/3/float64(cost[1].took), "time-ratio")
		b.ReportMetric(float64(cost[8].cpu+cost[9].cpu+cost[10].cpu)/3/float64(cost[1].cpu), "cpu-ratio")
		if err := s.Close(); err != nil {
			b.Fatal(err)
		}
	}
}

// loadWindow writes new records in partition order, as a node's bulk load does.
func loadWindow(b *testing.B, s *Store, first, count int, cost *throughput) {
	b.Helper()
	start, cpu := time.Now(), cpuTime()
	partitions := make([][]kv.Entry, kv.DefaultPartitions)
	for n := range count {
		e := benchEntry(uint64(first+n), 36)
		p := kv.Partition(e.Key, len(partitions))
		partitions[p] = append(partitions[p], e)
	}
	for batch := range slices.Chunk(slices.Concat(partitions...), 4000) {
		if err := s.Apply(b.Context(), batch, nil); err != nil {
			b.Fatal(err)
		}
	}
	cost.took += time.Since(start)
	cost.cpu += cpuTime() - cpu
}
