package maintenance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// cleanupBatch is how many partitions are deleted together. It is small so that a full node
// frees space early.
const cleanupBatch = 16

// Clean implements [topology.Data].
func (m *Maintenance) Clean(ctx context.Context, s *topology.State, partitions []int) error {
	if m.repairer == nil {
		return m.Replica.LeaveOutdated(ctx, partitions)
	}
	if s.Merging() {
		if err := m.merge(ctx, s, m.Partitions()); err != nil {
			return err
		}
	}
	var full error
	for batch := range slices.Chunk(partitions, cleanupBatch) {
		err := m.cleanBatch(ctx, s, batch)
		if err != nil && !errors.Is(err, kv.ErrFull) {
			return err
		}
		full = cmp.Or(full, err)
	}
	if m.Replica.Lacks.Since(time.Time{}) != nil && full == nil {
		m.Wake() // there is now space for the entries that this node refused
	}
	if s.Merging() && full == nil {
		m.Wake() // Earlier rounds of repair fail while another replica is backfilling.
		return m.Replica.MarkRecovered(ctx)
	}
	return full
}

// cleanBatch offers partitions to their replicas and deletes them here.
//
// Full replicas are skipped as long as one replica takes the whole partition; full nodes would
// otherwise wait for each other. Acknowledged writes are already on a majority, and no other entry
// loses its last copy. Entries recovered from a rolled-back store must reach every replica.
func (m *Maintenance) cleanBatch(ctx context.Context, s *topology.State, partitions []int) error {
	replicas := map[uint64]*source{}
	for _, p := range partitions {
		for _, at := range s.Ring.Replicas(p) {
			add(replicas, &s.Ring.Members()[at], p)
		}
	}
	targetAt := m.handoffTarget
	if s.Merging() {
		targetAt = m.mergeTarget
	}
	var taken []int
	var full error
	for _, to := range replicas {
		moved, err := m.copyPaced(ctx, targetAt(s, to.member), m.Replica.Local(false), to, m.options)
		switch {
		case errors.Is(err, kv.ErrFull) && !s.Merging():
			full = err
		case err != nil:
			return err
		case len(moved.Done) < len(to.partitions):
			return fmt.Errorf("%s has not accepted all %d partitions", to.member.Name, len(to.partitions))
		}
		taken = append(taken, moved.Done...)
	}
	slices.Sort(taken)
	taken = slices.Compact(taken)
	if err := m.Replica.Empty(ctx, taken); err != nil || len(taken) == len(partitions) {
		return err
	}
	return full
}

// handoffTarget returns a member's replica as the target of leftover entries.
func (m *Maintenance) handoffTarget(s *topology.State, member *ring.Member) *target {
	remote := replica.NewRemote(m.Peers, s, member)
	remote.Thresholds = map[int]uint64{}
	t := m.newTarget(forHandoff, remote, nil)
	t.threshold = remote.Threshold
	return t
}

// mergeTarget returns a member's replica as the target of recovered entries.
func (m *Maintenance) mergeTarget(s *topology.State, member *ring.Member) *target {
	return m.newTarget(forMerge, m.Replica.RecoveryTarget(m.Peers, s, member), nil)
}
