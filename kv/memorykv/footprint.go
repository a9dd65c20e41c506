package memorykv

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
)

var _ sizing.Measurer = (*Store)(nil)

// Footprint estimates the memory used by each partition in held. The cluster uses it to check that a topology
// change will fit.
func (m *Store) Footprint(_ context.Context, held []int) (sizing.Footprint, error) {
	excess := max(0, m.resident.Load()-m.maxBytes)
	out := sizing.Footprint{
		Medium:     sizing.Memory,
		Partitions: make([]int64, m.partitions),
		Headroom:   max(0, m.maxBytes/joinShare-excess),
	}
	tables := make([][]int64, len(m.shards))
	for i := range m.shards {
		sizes, hasSlab, err := m.shards[i].tableSizes()
		if err != nil {
			return sizing.Footprint{}, err
		}
		tables[i] = sizes
		if !hasSlab {
			out.Overhead += slabBytes / 2 // The newest slab of a shard is half empty on average.
		}
	}
	for _, p := range held {
		shard, table := m.locate(p)
		out.Partitions[p] = tables[shard][table]
	}
	return out, nil
}

// tableSizes estimates the memory used by each hash table and its records. Records in slabs are assumed to have
// the shard's mean record size.
func (s *shard) tableSizes() (sizes []int64, hasSlab bool, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		return nil, false, kv.ErrClosed
	}
	large := int64(len(s.arena.owns) - len(s.arena.freeOwns))
	meanSize := float64(s.arena.live) / float64(max(1, s.entries-large))
	sizes = make([]int64, len(s.tables))
	for i := range s.tables {
		t := &s.tables[i]
		var records, bytes int64
		if large > 0 {
			records, bytes = t.largeRecords(&s.arena)
		}
		inSlabs := int64(meanSize * float64(int64(t.used)-records))
		index := int64(t.used) * int64(bucketBytes) / meanBucketLoad
		sizes[i] = bytes + inSlabs + index
	}
	return sizes, s.arena.head != 0, nil
}

// meanBucketLoad is how many slots of a bucket are used, on average, in a table that has only grown.
const meanBucketLoad = 6

// largeRecords returns the number and total size of the table's records that have their own allocation.
func (t *table) largeRecords(a *arena) (records, bytes int64) {
	for _, b := range t.buckets() {
		for _, s := range b {
			if s.loc().isOwn() {
				records++
				bytes += int64(a.ownSize(s.loc()))
			}
		}
	}
	return records, bytes
}
