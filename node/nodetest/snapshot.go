package nodetest

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/derived"
)

// Snapshot implements [derived.Snapshotter].
func (s storeSummaries) Snapshot(ctx context.Context, partitions []int, use func(derived.Snapshot) error) error {
	if err := s.store.alive(); err != nil {
		return err
	}
	intact := slices.DeleteFunc(slices.Clone(partitions), func(p int) bool { return s.store.gate().Check(ctx, p) != nil })
	return s.Summaries.Snapshot(ctx, intact, use)
}
