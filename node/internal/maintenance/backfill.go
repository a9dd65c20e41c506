package maintenance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Backfill brings a rolled-back store up to the newest state that other members have. shared holds the partitions to
// copy from each, by storage ID. It changes no other replica, and needs no quorum.
func (m *Maintenance) Backfill(ctx context.Context, s *topology.State, shared map[uint64][]int) error {
	if m.repairer == nil {
		return nil
	}
	type markedSource struct {
		remote *replica.Remote
		marks  map[int]uint64
	}
	var sources []markedSource
	for _, storage := range slices.Sorted(maps.Keys(shared)) {
		remote := m.Replica.RecoveryTarget(m.Peers, s, s.Member(storage))
		remote.Thresholds = map[int]uint64{}
		marks, err := m.copyNewer(ctx, remote, shared[storage])
		if err != nil {
			return fmt.Errorf("copy from %s: %w", remote.Name(), err)
		}
		sources = append(sources, markedSource{remote, marks})
	}
	for _, source := range sources {
		if err := m.applyMarks(ctx, s, source.remote, source.marks); err != nil {
			return fmt.Errorf("apply the deletions of %s: %w", source.remote.Name(), err)
		}
	}
	return nil
}

// copyNewer copies the newer entries and the flushes of a source. It returns the source's marks from before the copy.
func (m *Maintenance) copyNewer(ctx context.Context, source *replica.Remote, partitions []int) (map[int]uint64, error) {
	local := m.newTarget(forBackfill, m.Replica.Refilling(false, passPromiseFloor), nil)
	intact := slices.DeleteFunc(slices.Clone(partitions), m.Replica.IsDamaged)
	copied, err := m.pullIntact(sizing.AllowHeadroom(ctx), local, source, intact)
	err = errors.Join(err, m.Replica.TakeFlushes(ctx, source.Flushed)) // A flush can free the space for another attempt.
	if err != nil {
		return nil, err
	}
	marks := map[int]uint64{}
	for _, p := range copied {
		marks[p] = source.ActiveMark(p)
	}
	return marks, nil
}

// passPromiseFloor exempts entries from the promise floor. Unlike [replica.TagRecovered], it leaves the GC threshold in
// effect, so that purged keys do not return from an even older copy.
func passPromiseFloor(_ context.Context, ops []kv.Op) {
	for i := range ops {
		ops[i].Tag = []byte(attempt.Chosen)
	}
}

// applyMarks discards the entries that a source's higher marks prove obsolete, and takes over those marks.
func (m *Maintenance) applyMarks(ctx context.Context, s *topology.State, source *replica.Remote, marks map[int]uint64) error {
	maps.DeleteFunc(marks, func(p int, mark uint64) bool { return mark <= m.Replica.Mark(p) })
	if len(marks) == 0 || !m.Replica.DropsTombstones() {
		return nil
	}
	local := m.Replica.Local(false)
	compared, err := m.pullIntact(ctx, m.newTarget(forVerification, source, local), local, slices.Sorted(maps.Keys(marks)))
	if err != nil {
		return err
	}
	maps.DeleteFunc(marks, func(p int, _ uint64) bool {
		mayLackEntries := local.Threshold(p) > m.Replica.Mark(p) // The snapshot is from the middle of a collection pass.
		return mayLackEntries || !slices.Contains(compared, p)
	})
	if err := m.Replica.TakeThresholds(ctx, marks); err != nil {
		return err
	}
	if err := m.Replica.SaveMarks(ctx, s.Version(), marks); err != nil {
		return err
	}
	return m.Replica.ActivateMarks(s.Version(), marks)
}

// pullIntact pulls partitions, and returns those that are not damaged on either side. It cannot wait for the others,
// because their repair waits for the backfill.
func (m *Maintenance) pullIntact(ctx context.Context, to *target, from antientropy.Replica, partitions []int) ([]int, error) {
	to.yield = func(time.Time, []kv.Entry) { m.refilled.Store(time.Now().UnixNano()) }
	moved, err := antientropy.Pull(ctx, to, from, partitions, m.options)
	if err != nil && !errors.Is(err, damage.ErrPartition) {
		return nil, err
	}
	for _, p := range partitions {
		if slices.Contains(moved.Done, p) {
			continue
		}
		single, err := antientropy.Pull(ctx, to, from, []int{p}, m.options)
		if len(single.Done) == 0 && !errors.Is(err, damage.ErrPartition) {
			return nil, errors.Join(fmt.Errorf("partition %d is incomplete", p), err)
		}
		moved.Done = append(moved.Done, single.Done...)
	}
	return moved.Done, nil
}
