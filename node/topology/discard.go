package topology

import (
	"context"
	"fmt"
)

// discardCancelled deletes the partitions that this node has received only for canceled versions. The next
// transfer may need their space. Every acknowledged write is in the live versions, so nothing is handed over.
// The normal cleanup still follows, for late writes and for stores that cannot delete a partition.
func (k *Keeper) discardCancelled(ctx context.Context) error {
	s := k.State()
	if k.discarded == s.Version() || len(s.cancelledPartitions()) == 0 {
		return nil
	}
	if err := k.deletion.preempt(ctx); err != nil {
		return fmt.Errorf("wait for partition cleanup: %w", err)
	}
	defer k.deletion.release()
	partitions := k.State().cancelledPartitions() // No partition can move back here while k.deletion is held.
	if err := k.empty(ctx, partitions); err != nil {
		return err
	}
	k.discarded = s.Version()
	return nil
}

// cancelledPartitions returns the sorted partitions that this node holds only for canceled versions, and can
// delete immediately.
func (s *State) cancelledPartitions() []int {
	h := s.hardState
	if len(s.rings) == len(s.Live) || h.Merge || h.spansGenerations() {
		return nil // After a loss of data, the normal cleanup offers the entries to their replicas.
	}
	notAssigned := without(h.Clean, holdings(h.Storage, s.rings))
	return without(h.Clean, notAssigned)
}
