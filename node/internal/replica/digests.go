package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
)

// A partition's digest normally comes from a summary that the store maintains. The in-memory hash trees, which
// take a scan to build, are used only if:
//
//   - the store keeps no summaries,
//   - it cannot build this one, for example because its disk is full, or
//   - a wrong clock may have expired an entry early, which a summary does not show.

// earlyTolerance is by how many milliseconds an entry may expire early without causing a scan. Clocks always differ a little.
const earlyTolerance = 5000

// digester computes the digests of a store's partitions. It is safe for concurrent use.
type digester struct {
	store     kv.Scanner
	summaries derived.Summaries // It is nil if the store keeps none.
	trees     *antientropy.Trees
	now       func() int64
}

// digests returns a digest for each partition, which is unknown if writes or damage have prevented a necessary scan.
func (d *digester) digests(ctx context.Context, partitions []int) ([]antientropy.Digest, error) {
	out := make([]antientropy.Digest, len(partitions))
	var rest []int
	for i, p := range partitions {
		out[i] = d.stored(ctx, p)
		if !out[i].Known() {
			rest = append(rest, p)
		}
	}
	if err := d.rebuildUnknown(ctx, rest); err != nil {
		return nil, err
	}
	for i, p := range partitions {
		if !out[i].Known() {
			out[i] = d.trees.Digest(p)
		}
	}
	return out, nil
}

// stored returns the digest in a partition's summary, or an unknown digest if the trees must supply it.
func (d *digester) stored(ctx context.Context, partition int) antientropy.Digest {
	if d.summaries == nil {
		return antientropy.Unknown()
	}
	s, built := d.summaries.Summary(partition)
	if !built && !d.trees.Known(partition) {
		s, built = derived.AwaitSummary(ctx, d.summaries, partition)
	}
	if !built || d.isEarly(s.LatestEnded) {
		return antientropy.Unknown()
	}
	if d.trees.Known(partition) {
		d.trees.Forget(partition) // This ends its periodic rescans.
	}
	digest := antientropy.Digest{Buckets: s.Buckets}
	for _, sum := range s.Buckets {
		digest.Root += sum
	}
	return digest
}

// isEarly reports whether a tombstone's expiry time is still more than earlyTolerance in the future, which means
// that a wrong clock expired the value early.
func (d *digester) isEarly(expires int64) bool { return expires > d.now()+earlyTolerance }

// rebuildUnknown builds the hash trees of those partitions that have none. It overwrites the partitions slice.
func (d *digester) rebuildUnknown(ctx context.Context, partitions []int) error {
	unknown, err := d.trees.RebuildEmpty(ctx, d.store, slices.DeleteFunc(partitions, d.trees.Known))
	if err != nil {
		return err
	}
	for _, p := range unknown {
		if err := d.rebuild(ctx, p); err != nil && !errors.Is(err, damage.ErrPartition) {
			return err
		}
	}
	return nil
}

// rebuild scans a partition to build its hash tree. If no prematurely expired entries remain, it also refreshes
// the store's summary, so that later digests need no scan.
func (d *digester) rebuild(ctx context.Context, partition int) error {
	var latestEnded int64
	err := d.trees.Rebuild(ctx, partition, func(visit func(*kv.Entry) bool) error {
		return d.store.Scan(ctx, partition, nil, func(e *kv.Entry) bool {
			if e.Deleted {
				latestEnded = max(latestEnded, e.Expires)
			}
			return visit(e)
		})
	})
	if err != nil && !errors.Is(err, antientropy.ErrBusy) {
		return err
	}
	if d.summaries == nil || d.isEarly(latestEnded) {
		return nil
	}
	if s, built := d.summaries.Summary(partition); built && d.isEarly(s.LatestEnded) {
		_ = d.summaries.Verify(ctx, partition) // On failure, the trees are used until the store verifies it later.
	}
	return nil
}
