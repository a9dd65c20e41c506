package maintenance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A replica that has missed collection passes, or has just synced a partition, takes over the mark
// of a replica that it has copied from:
//
//  1. It raises its GC threshold, so that its entries below the mark no longer change.
//  2. It compares them with the source again. It discards those that the source's mark proves
//     obsolete, and rewrites the others that the source lacks below its threshold.
//  3. It saves the mark.

// catchUp takes over the higher marks of a replica with which partitions were just exchanged.
func (m *Maintenance) catchUp(ctx context.Context, s *topology.State, source *replica.Remote, partitions []int) {
	marks := map[int]uint64{}
	for _, p := range partitions {
		if mark := source.ActiveMark(p); mark > m.Replica.Mark(p) {
			marks[p] = mark
		}
	}
	if len(marks) == 0 || !m.Replica.DropsTombstones() || s.Merging() {
		return
	}
	pinned := m.Ring.Acquire() // or the threshold could outlast the partition
	var err error
	if pinned.Version() == s.Version() {
		err = m.Replica.TakeThresholds(ctx, marks)
	}
	pinned.Release()
	if err == nil && pinned.Version() == s.Version() {
		c := copier{Maintenance: m, purpose: forCatchUp, transfer: &m.transfer}
		_, err = c.takeMarks(ctx, s, source, marks)
	}
	if err != nil && ctx.Err() == nil {
		m.Logger.Debug("cannot catch up with tombstone collection; will retry", "peer", source.Name(), "error", err)
	}
}

// takeMarks runs steps 2 and 3, and returns the partitions for which they succeeded. A mark may be
// zero. source must report its thresholds.
func (c copier) takeMarks(ctx context.Context, s *topology.State, source *replica.Remote, marks map[int]uint64) ([]int, error) {
	done, err := c.verify(ctx, s, source, slices.Sorted(maps.Keys(marks)))
	verified := map[int]uint64{}
	for _, p := range done {
		verified[p] = marks[p]
	}
	failed := c.Replica.SaveMarks(ctx, s.Version(), verified)
	if failed == nil {
		failed = c.Replica.ActivateMarks(s.Version(), verified)
	}
	if failed != nil {
		return nil, failed
	}
	return done, err
}

// verify is step 2.
func (c copier) verify(ctx context.Context, s *topology.State, source *replica.Remote, partitions []int) ([]int, error) {
	local := c.local(false)
	theirs := c.newTarget(forVerification, source, local)
	if !c.lostReplicas(s) { // Otherwise a rewrite could miss the last copy, so no entry counts as old.
		theirs.threshold = source.Threshold
	}
	ours := c.syncTarget(s, source)
	threshold := func(p int) uint64 { return max(local.Threshold(p), source.Threshold(p)) }
	ours.Replica = agreeing(ours.Replica, threshold)
	theirs.Replica = agreeing(theirs.Replica, threshold)
	moved, err := antientropy.Exchange(ctx, ours, theirs, partitions, c.options)
	c.spread(ctx, moved.Refused, !s.Settled())
	return moved.Done, err
}

// syncTarget returns the local replica as the target of copies from a source. Once it uses marks,
// its GC threshold applies to them too: a value that has never reached a majority could do so now,
// while another replica's mark says that it cannot.
func (c copier) syncTarget(s *topology.State, source *replica.Remote) *target {
	exempt := c.local(true)
	if c.lostReplicas(s) {
		return c.newTarget(forRecovery, exempt, source)
	}
	if !c.Replica.UsesMarks() {
		return c.newTarget(c.purpose, exempt, source)
	}
	local := c.local(false)
	t := c.newTarget(c.purpose, local, source)
	t.threshold = local.Threshold
	t.exempt = c.newTarget(forRecovery, exempt, nil)
	return t
}

// lostReplicas reports whether a forced removal or a recovery is in progress. Any entry may then be
// the last copy of an acknowledged write, which a CASPaxos round could miss.
func lostReplicas(s *topology.State) bool { return s.GaveUp(s.Live[0]) || s.Merging() }

// keepMarks records the marks of a source from which partitions were copied, for inheritMarks.
func (c copier) keepMarks(partitions []int, source *replica.Remote) {
	c.transfer.mu.Lock()
	defer c.transfer.mu.Unlock()
	for _, p := range partitions {
		if id := source.Storage(); source.UsesMarks() && source.Threshold(p) > 0 && c.Replica.DropsTombstones() {
			if c.transfer.marks[id] == nil {
				c.transfer.marks[id] = map[int]uint64{}
			}
			c.transfer.marks[id][p] = source.ActiveMark(p)
		}
	}
}

// inheritMarks completes a sync by verifying each partition against each of its sources that uses
// marks. A source that fails here counts as not compared, unless a full node may skip the partition.
func (c copier) inheritMarks(ctx context.Context, s *topology.State, version uint64, tasks []topology.Task) error {
	if c.Replica.Disabled == gcrule.Inherit {
		return nil
	}
	optional := map[int]bool{}
	for i := range tasks {
		optional[tasks[i].Partition] = tasks[i].Optional
	}
	c.transfer.mu.Lock()
	sources := maps.Clone(c.transfer.marks)
	c.transfer.mu.Unlock()
	for id, marks := range sources {
		var done []int
		err := errors.New("it is no longer a member")
		if member := s.Member(id); member != nil {
			done, err = c.takeMarks(ctx, s, replica.NewSource(c.Peers, s, member, version), marks)
		}
		c.transfer.mu.Lock()
		for _, p := range done {
			delete(marks, p)
		}
		failed := 0
		for p := range marks {
			if skippable, needed := optional[p]; needed && (!skippable || !errors.Is(err, kv.ErrFull)) {
				delete(c.transfer.compared[p], id)
				failed++
			}
		}
		delete(c.transfer.marks, id)
		c.transfer.mu.Unlock()
		if failed > 0 {
			return errors.Join(fmt.Errorf("%d partitions differ from a source below its GC threshold", failed), err)
		}
	}
	return nil
}
