package copying

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// SizesQuestion asks a node for the [Sizes] of the partitions that it serves.
const SizesQuestion peer.Question[peer.Null, Sizes] = "partition-sizes"

// Sizes has the [Size] of some partitions.
type Sizes map[int]int64

// Size returns about how many bytes a copy of entries transfers. The entries include tombstones, and bytes is the size
// of the other keys and their values.
func Size(entries, bytes int64) int64 {
	const entryOverhead = 40
	return bytes + entries*entryOverhead
}

func sizeOf(e *kv.Entry) int64 {
	if e.Deleted {
		return Size(1, 0)
	}
	return Size(1, int64(len(e.Key)+len(e.Value)))
}

// Exact returns the sizes of those partitions for which the store has a summary.
func Exact(store kv.Store, partitions []int) Sizes {
	sizes := Sizes{}
	summaries := derived.SummariesOf(store)
	if summaries == nil {
		return sizes
	}
	for _, p := range partitions {
		if s, built := summaries.Summary(p); built {
			sizes[p] = Size(s.Entries, s.Bytes)
		}
	}
	return sizes
}

// Estimate returns the sizes of a store's undamaged partitions without reading their entries. held lists all its
// partitions in ascending order. One that has no summary gets its share of the store's totals.
func Estimate(ctx context.Context, store kv.Store, totals kv.Stats, held []int) Sizes {
	sizes := Exact(store, held)
	if len(sizes) < len(held) {
		shareOf := shares(ctx, store, held)
		for _, p := range held {
			if _, exact := sizes[p]; !exact {
				sizes[p] = int64(shareOf(p) * float64(Size(totals.Entries, totals.Bytes)))
			}
		}
	}
	if control := damage.Of(store); control != nil {
		for _, p := range control.Gate().Closed() {
			delete(sizes, p)
		}
	}
	return sizes
}

// shares returns each partition's share of the store's footprint, or equal shares if that is unknown.
func shares(ctx context.Context, store kv.Store, held []int) func(partition int) float64 {
	equal := func(int) float64 { return 1 / float64(len(held)) }
	measurer, ok := store.(sizing.Measurer)
	if !ok {
		return equal
	}
	footprint, err := measurer.Footprint(ctx, held)
	var total int64
	for _, size := range footprint.Partitions {
		total += size
	}
	if err != nil || total == 0 {
		return equal
	}
	return func(p int) float64 { return float64(footprint.Partitions[p]) / float64(total) }
}
