package maintenance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/copying"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// transfer tracks this node's progress in copying partitions for a rebalance.
type transfer struct {
	moved   atomic.Int64 // bytes received
	storing atomic.Int64 // bytes that are being stored; see clientReserve
	pacer   pacer
	emptied sync.Map // the set of partitions that were emptied to be received, and not requested since

	mu         sync.Mutex                // guards what follows
	version    uint64                    // the ring version that the transfer is for
	read       uint64                    // the ring version that was read when the transfer began
	coming     map[int]bool              // partitions that are new to this node; true until copied
	compared   map[int]map[uint64]bool   // by partition, the storage IDs of the completed sources
	thresholds map[int]uint64            // by partition, the highest GC threshold of its sources
	marks      map[uint64]map[int]uint64 // marks not yet inherited, by source and partition
}

// reset begins a transfer for a ring version. mu is held if others use t.
func (t *transfer) reset(version uint64) {
	t.version = version
	t.coming = map[int]bool{}
	t.compared = map[int]map[uint64]bool{}
	t.thresholds = map[int]uint64{}
	t.marks = map[uint64]map[int]uint64{}
	t.moved.Store(0)
}

// expect records whether a partition still has to be copied. It ignores partitions that this node already had.
// The caller holds mu.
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
		return nil // This cache cannot be scanned, so keys that move here become misses.
	}
	m.begin(version, m.Ring.State().Read, tasks)
	return m.forRing().copyAll(ctx, version, tasks)
}

// copier copies partitions to this node, for a rebalance or to refill them after damage.
type copier struct {
	*Maintenance
	purpose  purpose
	transfer *transfer
	refill   *refill // It is nil unless the partitions are damaged.
}

// forRing returns the copier of rebalances.
func (m *Maintenance) forRing() copier {
	return copier{Maintenance: m, purpose: forRebalance, transfer: &m.transfer}
}

// local returns this node's replica; see [replica.Replica.Local].
func (c copier) local(incoming bool) *replica.Local {
	if c.refill != nil {
		return c.Replica.Refilling(incoming, c.refill.prepare)
	}
	return c.Replica.Local(incoming)
}

// lostReplicas reports whether any entry may be the last copy of an acknowledged write.
func (c copier) lostReplicas(s *topology.State) bool {
	refillsRemains := c.refill != nil && c.refill.mode == RefillRemains
	return lostReplicas(s) || refillsRemains
}

// copyAll compares each partition with enough sources, and takes over their floors, thresholds and marks. After an
// error, another call continues where it has stopped.
func (c copier) copyAll(ctx context.Context, version uint64, tasks []topology.Task) error {
	failed := map[uint64]error{}
	began := c.Ring.State()
	for full := false; ; {
		work, lacking := c.sources(tasks, failed)
		if len(work) == 0 {
			if err := lacking.error(failed); err != nil {
				return err
			}
			if err := c.inheritFloors(ctx, version); err != nil {
				return err
			}
			if err := c.takeThresholds(ctx); err != nil {
				return err
			}
			return c.inheritMarks(ctx, began, version, tasks)
		}
		if !c.pull(ctx, version, work, failed) {
			return errors.Join(ctx.Err(), errors.Join(slices.Collect(maps.Values(failed))...))
		}
		// A full node frees space only after the rebalance, so it leaves to repair what it can.
		// If other nodes are joining, it takes the rest into its headroom.
		if !full && errors.Is(errors.Join(slices.Collect(maps.Values(failed))...), kv.ErrFull) {
			full = true
			tasks = slices.DeleteFunc(slices.Clone(tasks), func(task topology.Task) bool { return task.Optional })
			if s := c.Ring.State(); forecast.AllowanceOf(c.cfg.Storage, s.Read, s.Ring) == forecast.Headroom {
				ctx = sizing.AllowHeadroom(ctx)
			}
			clear(failed)
		}
	}
}

// begin forgets what was compared for another version, or before reads moved. The replicas that are
// read now may not have had their data then.
func (m *Maintenance) begin(version uint64, read *ring.Ring, tasks []topology.Task) {
	m.transfer.mu.Lock()
	defer m.transfer.mu.Unlock()
	if m.transfer.version == version && m.transfer.read == read.Version() {
		return
	}
	m.transfer.reset(version)
	m.transfer.read = read.Version()
	self := read.IndexOf(m.cfg.Storage)
	for i := range tasks {
		if p := tasks[i].Partition; self < 0 || !read.Holds(p, self) {
			m.transfer.coming[p] = true
		}
	}
	coming := slices.Collect(maps.Keys(m.transfer.coming))
	m.meters.rebalance.Start(coming, copying.Exact(m.Store, coming))
}

// Transfer returns the progress of the latest rebalance on this node: its ring version, the number of
// partitions still to be copied, and the bytes received.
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

// add assigns a partition to source m, which it adds to the map if necessary.
func add(to map[uint64]*source, m *ring.Member, partition int) {
	if to[m.Storage] == nil {
		to[m.Storage] = &source{member: m}
	}
	to[m.Storage].partitions = append(to[m.Storage].partitions, partition)
}

// lack describes the partitions that cannot be copied, because too many of their sources have failed.
type lack struct {
	stuck int // number of such partitions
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

// sources chooses the next source for each task's partition, skipping members that have failed.
func (c copier) sources(tasks []topology.Task, failed map[uint64]error) (map[uint64]*source, lack) {
	c.transfer.mu.Lock()
	defer c.transfer.mu.Unlock()
	work := map[uint64]*source{}
	var lacking lack
	for i := range tasks {
		p := tasks[i].Partition
		chosen, stuck := choose(&tasks[i], c.transfer.compared[p], failed)
		if len(chosen) > 0 { // one per round: the second source then has little left to send
			add(work, chosen[0], p)
		}
		if stuck != nil {
			c.transfer.expect(p, true) // The partition needs more sources than it has had.
			lacking.stuck++
			lacking.group = *stuck
		}
	}
	return work, lacking
}

// choose returns the additional members that a task must copy from to have a quorum of sources in each group.
// stuck is a group that has too few usable members, or nil.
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

// pull copies missing entries from all sources concurrently, and records the completed partitions and the
// failed sources. It reports whether another round could make progress.
func (c copier) pull(ctx context.Context, version uint64, work map[uint64]*source, failed map[uint64]error) bool {
	var mu sync.Mutex // guards failed, progress
	progress := false
	options := c.options
	options.Progress = c.noteProgress
	var pulling sync.WaitGroup
	s := c.Ring.State()
	for id, from := range work {
		pulling.Go(func() {
			other := replica.NewSource(c.Peers, s, from.member, version)
			local := c.syncTarget(s, other)
			local.reserve = c.reserveForClients(s)
			emptied := c.transfer.takeEmptied(from.partitions)
			local.Replica = receiver{local.Replica, emptied}
			c.measure(ctx, local, from)
			moved, err := c.copyFrom(ctx, local, other, from, options)
			if failed := c.Replica.TakeFlushes(ctx, other.Flushed); failed != nil {
				moved.Done = nil
				err = failed
			}
			c.keep(moved.Done, id, other.Thresholds)
			c.meter().Complete(moved.Done)
			c.keepMarks(moved.Done, other)
			c.unblock(ctx, s, moved.Refused)
			mu.Lock()
			defer mu.Unlock()
			if err == nil && len(emptied) > 0 {
				progress = true // the next round compares what was refused key by key
				return
			}
			progress = progress || len(moved.Done) > 0
			if err != nil || len(moved.Done) < len(from.partitions) {
				failed[id] = errors.Join(err, fmt.Errorf("%d of %d partitions were compared with %s",
					len(moved.Done), len(from.partitions), from.member.Name))
				progress = true // The next round can try other sources.
			}
		})
	}
	pulling.Wait()
	return progress && ctx.Err() == nil
}

func (c copier) noteProgress(bytes, _ int) {
	c.transfer.moved.Add(int64(bytes))
	if c.refill != nil {
		c.refilled.Store(time.Now().UnixNano())
	}
}

// copyFrom copies partitions from one source. A refill does not yield to clients, because a replica is missing.
func (c copier) copyFrom(ctx context.Context, to *target, from antientropy.Replica, with *source, opts antientropy.Options) (antientropy.Moved, error) {
	if c.refill != nil {
		return antientropy.Pull(ctx, to, from, with.partitions, opts)
	}
	return c.copyPaced(ctx, to, from, with, opts)
}

// unblock removes what has made this node refuse entries, so that the next pull can store them.
func (c copier) unblock(ctx context.Context, s *topology.State, refused [][]byte) {
	if c.refill != nil {
		c.unblockRefill(ctx, refused)
		return
	}
	unsettled := c.spread(ctx, refused, true)
	c.settleAll(ctx, unsettled) // Anti-entropy would settle them, but does not run during a rebalance.
	c.settleAll(ctx, c.stranded(s, refused))
}

// stranded returns the keys whose old replicas have no majority without removed members. Their
// writers keep failing and renewing their promises, which thus neither end nor become overdue.
func (m *Maintenance) stranded(s *topology.State, keys [][]byte) [][]byte {
	return slices.DeleteFunc(keys, func(key []byte) bool {
		to, _ := topology.ReplicasOf(s, m.partitionOf(key), 0, m.cfg.Storage) // This cannot fail for a majority.
		return !to.UseSurvivors(s)
	})
}

// keep records that partitions were copied from the source with the given storage ID, and notes that source's
// GC thresholds.
func (c copier) keep(partitions []int, with uint64, thresholds map[int]uint64) {
	c.transfer.mu.Lock()
	defer c.transfer.mu.Unlock()
	for _, p := range partitions {
		if c.transfer.compared[p] == nil {
			c.transfer.compared[p] = map[uint64]bool{}
		}
		c.transfer.compared[p][with] = true
		c.transfer.expect(p, false)
		c.transfer.thresholds[p] = max(c.transfer.thresholds[p], thresholds[p])
	}
}

// takeThresholds raises this node's GC thresholds to those of its sources. It must run after their entries have
// been copied.
func (c copier) takeThresholds(ctx context.Context) error {
	c.transfer.mu.Lock()
	to := maps.Clone(c.transfer.thresholds)
	c.transfer.mu.Unlock()
	return c.Replica.TakeThresholds(ctx, to)
}

// Empty implements [topology.Data].
func (m *Maintenance) Empty(ctx context.Context, partitions []int) error {
	for _, p := range partitions {
		m.transfer.emptied.Store(p, nil)
	}
	return m.Replica.Empty(ctx, partitions)
}

// takeEmptied returns the partitions that are requested for the first time since they were emptied.
func (t *transfer) takeEmptied(partitions []int) map[int]bool {
	emptied := map[int]bool{}
	for _, p := range partitions {
		if _, ok := t.emptied.LoadAndDelete(p); ok {
			emptied[p] = true
		}
	}
	return emptied
}

// receiver reports emptied partitions as empty even if clients have written to them since. The
// source then sends them in one scan, instead of reading each key in the queue that clients use.
type receiver struct {
	antientropy.Replica
	emptied map[int]bool
}

// Digests implements [antientropy.Replica].
func (r receiver) Digests(ctx context.Context, partitions []int) ([]antientropy.Digest, error) {
	digests, err := r.Replica.Digests(ctx, partitions)
	for i := range digests {
		if r.emptied[partitions[i]] {
			digests[i] = antientropy.Digest{}
		}
	}
	return digests, err
}
