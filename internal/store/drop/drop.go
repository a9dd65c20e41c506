// Package drop empties partitions, as ranges if the store can do that, and otherwise key by key.
package drop

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// Empty has the effect of [kv.Empty]. In particular, it may remove any entry that is written before it returns.
func Empty(ctx context.Context, store kv.Store, partitions []int) error {
	if err := dropRanges(ctx, store, partitions); err != nil {
		return err
	}
	return kv.Empty(ctx, store, partitions)
}

// EmptyAll has the effect of [kv.EmptyAll].
func EmptyAll(ctx context.Context, store kv.Store, partitions int) error {
	all := make([]int, partitions)
	for p := range all {
		all[p] = p
	}
	if err := dropRanges(ctx, store, all); err != nil {
		return err
	}
	return kv.EmptyAll(ctx, store, partitions)
}

func dropRanges(ctx context.Context, store kv.Store, partitions []int) error {
	dropper := derived.AbilitiesOf(store).Dropper
	if dropper == nil {
		return nil
	}
	if err := dropper.DropPartitions(ctx, partitions); err != nil {
		return fmt.Errorf("drop partitions: %w", err)
	}
	return nil
}
