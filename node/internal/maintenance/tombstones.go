package maintenance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// The first replica of a partition that is up purges its tombstones and expired entries. Package
// retention chooses the cutoff; safety does not depend on it.
//
//  1. Find the entries that were dead before the cutoff, in the store's index if it has one.
//  2. Repair entries older than the cutoff, which the GC threshold would block later. Newer ones
//     may differ, so concurrent writes do not prevent collection.
//  3. Mark the replicas and purge (majority.go).
//  4. If that is not possible, as when too many stores are full, purge the tombstones that every
//     replica holds (unanimous.go).

const (
	// MaxDropped is the average number of tombstones per partition that fills a batch.
	MaxDropped = 128

	// Each batch costs every replica one save of its GC thresholds.
	batchPartitions = 256
	batchTombstones = batchPartitions * MaxDropped
	batchKeyBytes   = 2 << 20
	// tombstonesPerCall keeps client writes from waiting long behind a purge.
	tombstonesPerCall = 512
	// askedAtOnce is how many members are asked at once.
	askedAtOnce = 64
	// stepTimeout bounds how long a step waits for another replica without progress.
	stepTimeout = 5 * time.Second
	// maxStep bounds a step that does progress, because a rebalance may wait for it. The partitions that it has
	// completed by then are collected.
	maxStep = 45 * time.Second
)

// collection is one pass over the partitions that this node leads.
type collection struct {
	*Maintenance
	s       *topology.State
	plan    retention.Plan
	partial bool // a majority of the replicas is enough
	report  retention.Report
	index   derived.Index // It is nil if partitions must be scanned.

	batch           map[int][]kv.Ref             // by partition
	count, keyBytes int                          // totals for batch
	plans           map[int]topology.ReplicaPlan // for the partitions in batch
	up              replicaSets                  // for the partitions in batch
}

// replicaSets holds some of the other replicas of each partition, by their places in its plan.
type replicaSets map[int]quorum.Mask

// Collect purges what a plan selects from the partitions that this node leads. It returns only errors of the local store.
func (m *Maintenance) Collect(ctx context.Context, plan retention.Plan) (retention.Report, error) {
	c := collection{Maintenance: m, s: m.Ring.State(), plan: plan, batch: map[int][]kv.Ref{}}
	if c.s == nil || m.Coordinator.TakesPart() != nil {
		return c.report, nil
	}
	c.index = c.tombstoneIndex(ctx)
	var err error
	partial := plan.PartialCutoff > 0
	if c.s.Settled() && (!partial || plan.PartialCutoff < plan.Cutoff) {
		err = c.pass(ctx)
	}
	if partial {
		c.plan.Cutoff = plan.PartialCutoff
		c.partial = true
		err = errors.Join(err, c.pass(ctx))
	}
	return c.report, err
}

func (c *collection) pass(ctx context.Context) error {
	var errs []error
	for p := range c.cfg.Partitions {
		if ctx.Err() != nil || c.outdated() || c.plan.Revoked() {
			clear(c.batch)
			return errors.Join(errs...)
		}
		if !c.Replica.Due.Before(p, c.plan.Cutoff) || c.Replica.IsDamaged(p) {
			continue
		}
		if _, _, leads := c.replicas(p); leads {
			errs = append(errs, c.partition(ctx, p))
		}
	}
	return errors.Join(append(errs, c.flush(ctx))...)
}

// outdated reports whether a rebalance has begun or ended since the collection did.
func (c *collection) outdated() bool {
	s := c.Ring.State()
	return s.Version() != c.s.Version() || s.Oldest() != c.s.Oldest()
}

// replicas returns a partition's replicas and the others among them that are up. leads reports
// whether this node is the first that is up, and has enough others.
func (c *collection) replicas(p int) (to topology.ReplicaPlan, up quorum.Mask, leads bool) {
	if !c.s.Reads(c.cfg.Storage, p) {
		return to, 0, false
	}
	to, _ = topology.ReplicasOf(c.s, p, 0, c.cfg.Storage) // This cannot fail for a majority.
	for at, m := range to.Members {
		if at == to.Self {
			continue
		}
		if client, err := c.Peers.To(m); err == nil && !client.Suspect(time.Now()) {
			if at < to.Self {
				return to, 0, false
			}
			up = up.With(at)
		}
	}
	allUp := up.Count() == len(to.Members)-1
	return to, up, allUp || (c.partial && to.Write.Reached(up.With(to.Self)))
}

// all reports whether a set has all the other replicas of a partition.
func (c *collection) all(p int, set quorum.Mask) bool {
	return set.Count() == len(c.plans[p].Members)-1
}

func (c *collection) full() bool {
	return len(c.batch) > batchPartitions || c.count >= batchTombstones || c.keyBytes >= batchKeyBytes
}

// partition adds a partition's tombstones to the batch, which it flushes whenever it is full.
func (c *collection) partition(ctx context.Context, p int) error {
	c.Replica.Due.Clear(p)
	if tombstones, expiring := c.mayHave(p); !tombstones && !expiring {
		return nil
	}
	err := derived.ErrNotCovered
	if c.index != nil {
		err = c.gather(ctx, p, c.readIndex)
	}
	if errors.Is(err, derived.ErrNotCovered) {
		delete(c.batch, p) // The scan finds these again.
		err = c.gather(ctx, p, c.scan)
	}
	if err != nil {
		c.Replica.Due.Lower(p, 0)
	}
	return err
}

// gather calls fill, and flushes the batch if it is full, until fill returns no cursor.
func (c *collection) gather(ctx context.Context, p int, fill func(context.Context, int, []byte) ([]byte, error)) (err error) {
	for cursor := []byte{}; cursor != nil && err == nil; {
		cursor, err = fill(ctx, p, cursor)
		if err == nil && c.full() {
			err = c.flush(ctx)
		}
	}
	return err
}

// scan fills the batch, and returns the key to continue with, or nil at the end of the partition.
func (c *collection) scan(ctx context.Context, p int, from []byte) (next []byte, err error) {
	began := time.Now()
	now := max(c.plan.Cutoff, c.Clock.Now())
	err = c.Store.(kv.Scanner).Scan(ctx, p, from, func(e *kv.Entry) bool {
		if c.full() {
			next = bytes.Clone(e.Key)
			return false
		}
		if e.Live(now) {
			c.Replica.Due.Lower(p, retention.DeadSince(e))
			c.report.Live++
		} else {
			c.addDead(p, e)
		}
		return true
	})
	c.report.Scanning += time.Since(began)
	if err != nil {
		return nil, fmt.Errorf("scan partition %d for tombstones: %w", p, err)
	}
	return next, nil
}

// addDead counts a dead entry. If it was dead before the cutoff, addDead adds it to the batch and returns true.
func (c *collection) addDead(p int, e *kv.Entry) bool {
	dead := retention.DeadSince(e)
	c.Replica.Due.Lower(p, dead) // This includes the batch, whose purge may fail.
	c.report.Dead++
	c.report.DeadBytes += int64(len(e.Key) + len(e.Value))
	if dead >= c.plan.Cutoff {
		return false
	}
	c.batch[p] = append(c.batch[p], kv.Ref{Key: bytes.Clone(e.Key), Version: e.Version})
	c.count++
	c.keyBytes += len(e.Key)
	return true
}

// flush runs steps 2 to 4 on the batch, and empties it.
func (c *collection) flush(ctx context.Context) error {
	defer func() {
		c.batch = map[int][]kv.Ref{}
		c.count = 0
		c.keyBytes = 0
	}()
	c.plans = map[int]topology.ReplicaPlan{}
	c.up = replicaSets{}
	for p := range c.batch {
		if to, up, leads := c.replicas(p); leads {
			c.plans[p] = to
			c.up[p] = up
		}
	}
	if !c.s.Settled() { // cleanup must not empty a partition that is being repaired here
		pinned := c.Ring.Acquire()
		defer pinned.Release()
		if pinned.Oldest() != c.s.Oldest() {
			return nil
		}
	}
	repaired, unmarkable := c.repairAll(ctx)
	pinned := c.Ring.Acquire() // no rebalance can complete meanwhile
	defer pinned.Release()
	if pinned.Version() != c.s.Version() || c.plan.Revoked() {
		return nil
	}
	usable := replicaSets{}
	for p, set := range repaired {
		usable[p] = set | unmarkable[p]
	}
	if err := c.purgeMarked(ctx, repaired); err != nil {
		return err
	}
	maps.DeleteFunc(usable, func(p int, set quorum.Mask) bool { return !c.all(p, set) || c.batch[p] == nil })
	return c.purgeUnanimous(ctx, usable)
}

func (c *collection) refs(partitions []int) (all []kv.Ref) {
	for _, p := range partitions {
		all = append(all, c.batch[p]...)
	}
	return all
}

// each runs a step with each replica in the sets, and returns those for which it succeeded. The step
// returns its successful partitions.
func (c *collection) each(ctx context.Context, sets replicaSets, step func(context.Context, *replica.Remote, []int) []int) replicaSets {
	// Nothing restarts this timeout. Unlike a deadline, it does not replace the shorter limits of calls and rewrites.
	ctx, cancel := timelimit.WithHeartbeat(ctx, maxStep)
	defer cancel()
	peers := map[uint64]*source{}
	succeeded := make(replicaSets, len(sets))
	for _, p := range slices.Sorted(maps.Keys(sets)) {
		succeeded[p] = 0
		for at, m := range c.plans[p].Members {
			if sets[p].Has(at) {
				add(peers, m, p)
			}
		}
	}
	var mu sync.Mutex // guards succeeded
	var asking errgroup.Group
	asking.SetLimit(askedAtOnce)
	for _, with := range peers {
		asking.Go(func() error {
			ctx, cancel := timelimit.WithHeartbeat(ctx, stepTimeout)
			defer cancel()
			remote := replica.NewRemote(c.Peers, c.s, with.member)
			partitions := step(ctx, remote, with.partitions)
			mu.Lock()
			defer mu.Unlock()
			for _, p := range partitions {
				succeeded[p] = succeeded[p].With(c.place(p, remote))
			}
			return nil
		})
	}
	_ = asking.Wait()
	return succeeded
}

// repairAll is step 2. It returns the replicas that can be marked, and those that cannot because a
// store is full or does not use marks. If this node was repaired, a third replica may need the same
// entries, so the step is repeated once. A partition that changes again waits for a later pass.
func (c *collection) repairAll(ctx context.Context) (repaired, unmarkable replicaSets) {
	repaired = replicaSets{}
	unmarkable = replicaSets{}
	pending := c.up
	for range 2 {
		var mu sync.Mutex // guards changed, unmarkable
		changed := replicaSets{}
		done := c.each(ctx, pending, func(ctx context.Context, with *replica.Remote, partitions []int) []int {
			done, err := c.repair(ctx, with, partitions, func(p int) {
				mu.Lock()
				defer mu.Unlock()
				changed[p] = c.up[p]
			})
			if errors.Is(err, kv.ErrFull) || !with.UsesMarks() {
				mu.Lock()
				defer mu.Unlock()
				c.addTo(unmarkable, with, partitions, done, err)
			}
			if !with.UsesMarks() {
				return nil
			}
			return done
		})
		for p, set := range done {
			if _, again := changed[p]; !again {
				repaired[p] = set
			}
		}
		pending = changed
	}
	return repaired, unmarkable
}

// addTo adds a replica to the sets of the partitions that were repaired, or of all if a store was full.
func (c *collection) addTo(sets replicaSets, with *replica.Remote, partitions, done []int, err error) {
	if errors.Is(err, kv.ErrFull) {
		done = partitions
	}
	for _, p := range done {
		sets[p] = sets[p].With(c.place(p, with))
	}
}

// place returns the index of a replica in a partition's plan.
func (c *collection) place(p int, r *replica.Remote) int {
	return slices.IndexFunc(c.plans[p].Members, func(m *ring.Member) bool { return m.Storage == r.Storage() })
}

// repair exchanges old entries with a replica, and returns the partitions for which nothing is left
// to send. It calls changed with the partitions of the entries that this node has taken.
func (c *collection) repair(ctx context.Context, with *replica.Remote, partitions []int, changed func(p int)) ([]int, error) {
	if c.Replica.Disabled == gcrule.Compare {
		_, err := with.Digests(ctx, partitions)
		return partitions, err
	}
	ctx = c.withHeadroom(ctx, with)
	own := c.Replica.Local(false)
	cutoff := kv.Reading(c.plan.Cutoff)
	local := c.newTarget(forCollectionRepair, own, with)
	local.Replica = onlyBelow(own, cutoff)
	local.onStored = func(e *kv.Entry) {
		if e.Version.Time < cutoff {
			changed(c.partitionOf(e.Key))
		}
	}
	remote := c.newTarget(forCollectionRepair, with, own)
	remote.Replica = onlyBelow(with, cutoff)
	moved, err := antientropy.Exchange(ctx, local, remote, partitions, c.options)
	c.spread(ctx, moved.Refused, false) // before the GC threshold would force new versions
	if err == nil {                     // what is still refused is rewritten later
		return partitions, nil
	}
	return moved.Done, err
}
