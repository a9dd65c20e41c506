package maintenance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/node/antientropy"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// transfer is how far this node is with comparing its partitions for a change of the ring.
type transfer struct {
	moved atomic.Int64 // bytes that came here

	mu         sync.Mutex              // guards what follows
	version    uint64                  // of the ring that the rest is about
	coming     map[int]bool            // the partitions that are new here: whether each is yet to come
	compared   map[int]map[uint64]bool // by partition, the identities it was compared with
	thresholds map[int]uint64          // GC thresholds by partition, the highest of theirs
}

// expect says whether a partition is yet to come, if it is new here. mu is held.
func (t *transfer) expect(partition int, yet bool) {
	if _, isNew := t.coming[partition]; isNew {
		t.coming[partition] = yet
	}
}

// Compare implements topology.Data.
func (m *Maintenance) Compare(ctx context.Context, version uint64, tasks []topology.Task) error {
	if err := m.Replica.Fence(ctx, version); err != nil {
		return err
	}
	if m.repairer == nil {
		return nil // a cache lists nothing: what moves here is a miss
	}
	m.begin(version, tasks)
	failed := map[uint64]error{}
	for {
		work, lacking := m.sources(tasks, failed)
		if len(work) == 0 {
			if err := lacking.error(failed); err != nil {
				return err
			}
			return m.takeThresholds(ctx)
		}
		if !m.pull(ctx, version, work, failed) {
			return errors.Join(ctx.Err(), errors.Join(slices.Collect(maps.Values(failed))...))
		}
	}
}

// begin forgets what was compared for another version.
func (m *Maintenance) begin(version uint64, tasks []topology.Task) {
	m.transfer.mu.Lock()
	defer m.transfer.mu.Unlock()
	if m.transfer.version == version {
		return
	}
	m.transfer.version, m.transfer.compared = version, map[int]map[uint64]bool{}
	m.transfer.thresholds, m.transfer.coming = map[int]uint64{}, map[int]bool{}
	m.transfer.moved.Store(0)
	read := m.Ring.State().Read
	self := read.IndexOf(m.cfg.Storage)
	for i := range tasks {
		if p := tasks[i].Partition; self < 0 || !read.Holds(p, self) {
			m.transfer.coming[p] = true
		}
	}
}

// Transfer returns the ring version that entries come here for, how many
// partitions are yet to come, and how many bytes have.
func (m *Maintenance) Transfer() (version uint64, coming, moved int64) {
	m.transfer.mu.Lock()
	defer m.transfer.mu.Unlock()
	for _, yet := range m.transfer.coming {
		if yet {
			coming++
		}
	}
	return m.transfer.version, coming, m.transfer.moved.Load()
}

// source is a member, and the partitions that are to be compared with it.
type source struct {
	member     *ring.Member
	partitions []int
}

// add has a partition compared with a member.
func add(to map[uint64]*source, m *ring.Member, partition int) {
	if to[m.Storage] == nil {
		to[m.Storage] = &source{member: m}
	}
	to[m.Storage].partitions = append(to[m.Storage].partitions, partition)
}

// lack is what cannot be compared for now.
type lack struct {
	stuck int // partitions that nobody is left for
	group topology.Group
}

func (l *lack) error(failed map[uint64]error) error {
	if l.stuck == 0 {
		return nil
	}
	names := make([]string, len(l.group.Members))
	for i, m := range l.group.Members {
		names[i] = m.Name
	}
	return fmt.Errorf("%d partitions need %d of the replicas %v: %w",
		l.stuck, l.group.Need, names, errors.Join(slices.Collect(maps.Values(failed))...))
}

// sources chooses whom to compare the tasks' partitions with next, without
// those that have failed.
func (m *Maintenance) sources(tasks []topology.Task, failed map[uint64]error) (map[uint64]*source, lack) {
	m.transfer.mu.Lock()
	defer m.transfer.mu.Unlock()
	work := map[uint64]*source{}
	var lacking lack
	for i := range tasks {
		p := tasks[i].Partition
		chosen, stuck := choose(&tasks[i], m.transfer.compared[p], failed)
		for _, member := range chosen {
			add(work, member, p)
		}
		if stuck != nil {
			m.transfer.expect(p, true) // one of its sources is not enough
			lacking.stuck++
			lacking.group = *stuck
		}
	}
	return work, lacking
}

// choose returns whom to compare a task's partition with next, given whom it
// was compared with; and a group that cannot be completed, or nil.
func choose(task *topology.Task, compared map[uint64]bool, failed map[uint64]error) (next []*ring.Member, stuck *topology.Group) {
	chosen := map[uint64]bool{}
	for i := range task.Groups {
		g := &task.Groups[i]
		missing := g.Need
		for at := range g.Members {
			if id := g.Members[at].Storage; compared[id] || chosen[id] {
				missing--
			}
		}
		for at := range g.Members {
			member := &g.Members[at]
			id := member.Storage
			if missing <= 0 || compared[id] || chosen[id] || failed[id] != nil {
				continue
			}
			chosen[id] = true
			next = append(next, member)
			missing--
		}
		if missing > 0 {
			stuck = g
		}
	}
	return next, stuck
}

// pull fetches from all sources at once what this node lacks, and keeps in mind
// what was compared and who has failed. It reports whether anything was done.
func (m *Maintenance) pull(ctx context.Context, version uint64, work map[uint64]*source, failed map[uint64]error) bool {
	var mu sync.Mutex // guards failed, progress
	progress := false
	options := m.options
	options.Progress = func(bytes, _ int) { m.transfer.moved.Add(int64(bytes)) }
	var pulling sync.WaitGroup
	s := m.Ring.State()
	for id, from := range work {
		pulling.Go(func() {
			other := replica.NewSource(m.Peers, s, from.member, version)
			moved, err := antientropy.Pull(ctx, m.Replica.Local(true), other, from.partitions, options)
			m.keep(moved.Done, id, other.Thresholds)
			mu.Lock()
			defer mu.Unlock()
			progress = progress || len(moved.Done) > 0
			if err != nil || len(moved.Done) < len(from.partitions) {
				failed[id] = errors.Join(err, fmt.Errorf("%d of %d partitions were compared with %s",
					len(moved.Done), len(from.partitions), from.member.Name))
				progress = true // others may do instead
			}
		})
	}
	pulling.Wait()
	return progress && ctx.Err() == nil
}

// keep keeps in mind which partitions were compared with an identity, and what GC thresholds
// it has.
func (m *Maintenance) keep(partitions []int, with uint64, thresholds map[int]uint64) {
	m.transfer.mu.Lock()
	defer m.transfer.mu.Unlock()
	for _, p := range partitions {
		if m.transfer.compared[p] == nil {
			m.transfer.compared[p] = map[uint64]bool{}
		}
		m.transfer.compared[p][with] = true
		m.transfer.expect(p, false)
		m.transfer.thresholds[p] = max(m.transfer.thresholds[p], thresholds[p])
	}
}

// takeThresholds makes this node's GC thresholds those of whom it was compared with, now that it
// holds what is behind them.
func (m *Maintenance) takeThresholds(ctx context.Context) error {
	m.transfer.mu.Lock()
	to := maps.Clone(m.transfer.thresholds)
	m.transfer.mu.Unlock()
	return m.Replica.TakeThresholds(ctx, to)
}

// Clean implements [topology.Data].
func (m *Maintenance) Clean(ctx context.Context, s *topology.State, partitions []int) error {
	if m.repairer == nil {
		return m.Replica.LeaveOutdated(ctx, partitions)
	}
	if s.Merging() {
		if err := m.merge(ctx, s); err != nil {
			return err
		}
	}
	heirs := map[uint64]*source{}
	for _, p := range partitions {
		for _, at := range s.Ring.Replicas(p) {
			add(heirs, &s.Ring.Members()[at], p)
		}
	}
	for _, to := range heirs {
		moved, err := antientropy.Pull(ctx, replica.NewHeir(m.Peers, s, to.member), m.Replica.Local(false), to.partitions, m.options)
		if err != nil {
			return err
		}
		if len(moved.Done) < len(to.partitions) {
			return fmt.Errorf("%s has not accepted all %d partitions", to.member.Name, len(to.partitions))
		}
	}
	return m.Empty(ctx, partitions)
}
