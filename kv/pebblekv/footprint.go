package pebblekv

import (
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
)

var _ sizing.Measurer = (*Store)(nil)

// busyLogs is the number of write-ahead logs that a store has while it receives partitions from other nodes.
const busyLogs = 4

// Footprint estimates the disk space used by each partition in held, without reading any SSTable. The cluster
// uses it to check that a topology change will fit.
func (s *Store) Footprint(ctx context.Context, held []int) (sizing.Footprint, error) {
	out := sizing.Footprint{Medium: sizing.Disk}
	usage, err := s.room.fs.GetDiskUsage(s.room.dir)
	if err != nil {
		usage = vfs.DiskUsage{} // The sizes of the partitions are still of use.
	}
	if s.room.fs == vfs.Default {
		out.Device = deviceOf(s.room.dir)
	}
	reserved := min(int64(usage.AvailBytes), s.room.kept(forValue, usage))
	out.Headroom = max(0, reserved-s.room.kept(forJoin, usage))
	err = s.readBesideClaims(ctx, func(e *engine) (err error) {
		out.Overhead = e.logGrowth(usage)
		out.Reserve = e.reserveGrowth(usage)
		out.Partitions, err = e.partitionSizes(held)
		return err
	})
	return out, err
}

// logGrowth returns how much more space the logs take under load.
func (e *engine) logGrowth(usage vfs.DiskUsage) int64 {
	wal := e.db.Metrics().WAL
	return max(0, busyLogs*e.memTableBytes(int64(usage.TotalBytes))-int64(wal.PhysicalSize+wal.ObsoletePhysicalSize))
}

// reserveGrowth returns how much larger the reserve is once the store has filled the disk; see room.kept.
func (e *engine) reserveGrowth(usage vfs.DiskUsage) int64 {
	stored := min(e.ledger.load().bytes, int64(usage.UsedBytes))
	base := e.room.kept(forJoin, usage)
	finalReserve := base + (stored+int64(usage.AvailBytes)-base)/(headroomShare+1)
	return max(0, finalReserve-e.room.kept(forValue, usage))
}

// partitionSizes estimates each partition's size on disk, by dividing each SSTable's size evenly among the
// partitions in held that it spans. A large partition fills whole tables, so the estimate reflects skew.
func (e *engine) partitionSizes(held []int) ([]int64, error) {
	levels, err := e.db.SSTables()
	if err != nil {
		return nil, e.mapError("list tables", err)
	}
	shares := make([]float64, e.partitions)
	var total float64
	divide := func(bytes uint64, partitions []int) {
		for _, p := range partitions {
			share := float64(bytes) / float64(len(partitions))
			shares[p] += share
			total += share
		}
	}
	divide(e.db.Metrics().WAL.Size, held)
	for _, table := range slices.Concat(levels...) {
		spanned := e.extentOf(table.Smallest.UserKey, table.Largest.UserKey).Closed
		if len(spanned) == 0 { // The indexes belong to all partitions.
			divide(table.Size, held)
			continue
		}
		from, _ := slices.BinarySearch(held, spanned[0])
		to, _ := slices.BinarySearch(held, spanned[len(spanned)-1]+1)
		divide(table.Size, held[from:to])
	}
	// Space beyond the uncompressed size is taken by replaced entries, which a transfer does not copy.
	counts := e.ledger.load()
	uncompressed := sizing.Uncompressed(counts.entries, counts.bytes)
	uncompressed += min(uncompressed, e.keyIndexBytes())
	live := min(1, float64(uncompressed)/max(1, total))
	sizes := make([]int64, len(shares))
	for p, share := range shares {
		sizes[p] = int64(share * live)
	}
	return sizes, nil
}
