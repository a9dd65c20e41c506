// Package drop empties partitions, as ranges if the store can do that, and otherwise key by key.
package drop

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// Dropper is implemented by a store that can remove a partition without reading it, or by its [damage.Control].
type Dropper interface {
	// DropPartitions removes the entries of those partitions for which it is cheaper than [kv.Purger], and leaves the
	// others. It is as durable as a purge, and does not affect later writes, whatever their versions. A [kv.Observer]
	// may only learn that a partition has changed. It is safe for concurrent use, and can be repeated after an error.
	DropPartitions(ctx context.Context, partitions []int) error
}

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
	dropper, ok := store.(Dropper)
	if !ok {
		dropper, ok = damage.Of(store).(Dropper)
	}
	if !ok {
		return nil
	}
	if err := dropper.DropPartitions(ctx, partitions); err != nil {
		return fmt.Errorf("drop partitions: %w", err)
	}
	return nil
}
