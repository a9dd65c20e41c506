package nodetest

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/ability"
	"github.com/thunderdb/thunderdb/kv"
)

var _ ability.Dropper = (*store)(nil)

// Observe implements [kv.Observable].
func (s *store) Observe(o kv.Observer) {
	s.observer = o
	s.Store.Observe(o)
}

// DropPartitions is like the disk store's. It leaves every fourth partition, so that purges run too.
func (s *store) DropPartitions(ctx context.Context, partitions []int) error {
	if !s.lasts {
		return nil
	}
	s.awaitSync()
	defer s.awaitSync()
	return s.unlessDead(false, func() error {
		for _, p := range partitions {
			if p%4 == 0 || s.gate().IsClosed(p) {
				continue
			}
			if err := s.dropPartition(ctx, p); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *store) dropPartition(ctx context.Context, partition int) error {
	occupied, err := kv.Occupied(ctx, s.Store, []int{partition})
	if err != nil || len(occupied) == 0 {
		return err
	}
	s.trace.Event("store of %s: partition %d is dropped", s.name, partition)
	if s.observer != nil {
		s.observer.Begin(partition)
		defer s.observer.End(partition, false)
	}
	return kv.Empty(ctx, s.Store, occupied)
}
