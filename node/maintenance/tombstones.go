package maintenance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// The owner of a partition purges its tombstones and expired entries while the ring is settled and
// all replicas are up. Package retention chooses the cutoff; safety does not depend on it.
//
//  1. Find the entries that were dead before the cutoff.
//  2. Repair entries older than the cutoff, which the GC threshold would block later. Newer ones
//     may differ, so concurrent writes do not prevent collection.
//  3. Confirm that every replica holds each tombstone, and hence no older value.
//  4. Have every replica save the cutoff as its GC threshold. It then rejects older values of keys
//     that it does not hold, however long they were delayed.
//  5. Purge exactly the confirmed versions. After a partial failure, repair spreads the tombstones
//     again, and a later pass purges them.

const (
	// DefaultGrace is the default of Config.TombstoneGrace.
	DefaultGrace = 4 * time.Hour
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
	// stepTimeout bounds each step that waits for other replicas.
	stepTimeout = 5 * time.Second
)

// DropTombstones purges the tombstones of this node's partitions that are older than the grace
// period at now, in Unix milliseconds. It returns only errors of the local store.
func (m *Maintenance) DropTombstones(ctx context.Context, now int64) error {
	_, err := m.collect(ctx, retention.Plan{Cutoff: now - m.cfg.TombstoneGrace.Milliseconds()})
	return err
}

// collection is one pass over the partitions that this node owns.
type collection struct {
	*Maintenance
	s      *topology.State
	plan   retention.Plan
	report retention.Report

	batch           map[int][]kv.Ref // by partition
	count, keyBytes int              // of batch
}

func (m *Maintenance) collect(ctx context.Context, plan retention.Plan) (retention.Report, error) {
	c := collection{Maintenance: m, s: m.Ring.State(), plan: plan, batch: map[int][]kv.Ref{}}
	if c.s == nil || m.Coordinator.TakesPart() != nil || !c.s.Settled() {
		return c.report, nil
	}
	var errs []error
	for p := range m.cfg.Partitions {
		if ctx.Err() != nil || m.Ring.State().Version() != c.s.Version() || plan.Revoked() {
			return c.report, errors.Join(errs...)
		}
		if m.Replica.Due.Before(p, plan.Cutoff) && c.collectable(p) {
			errs = append(errs, c.partition(ctx, p))
		}
	}
	errs = append(errs, c.flush(ctx))
	return c.report, errors.Join(errs...)
}

// collectable reports whether this node owns a partition and can reach all its replicas.
func (c *collection) collectable(p int) bool {
	replicas, members := c.s.Ring.Replicas(p), c.s.Ring.Members()
	return replicas[0] == c.s.Self && !slices.ContainsFunc(replicas[1:], func(at int) bool {
		client, err := c.Peers.To(&members[at])
		return err != nil || client.Suspect(time.Now())
	})
}

func (c *collection) full() bool {
	return len(c.batch) > batchPartitions || c.count >= batchTombstones || c.keyBytes >= batchKeyBytes
}

// partition adds a partition's tombstones to the batch, which it flushes whenever it is full.
func (c *collection) partition(ctx context.Context, p int) (err error) {
	c.Replica.Due.Clear(p)
	for from := []byte{}; from != nil && err == nil; {
		if from, err = c.scan(ctx, p, from); err == nil && c.full() {
			err = c.flush(ctx)
		}
	}
	if err != nil {
		c.Replica.Due.Lower(p, 0)
	}
	return err
}

// scan fills the batch, and returns the key to continue with, or nil at the end of the partition.
func (c *collection) scan(ctx context.Context, p int, from []byte) (next []byte, err error) {
	began, now := time.Now(), max(c.plan.Cutoff, c.Clock.Now())
	err = c.Store.(kv.Scanner).Scan(ctx, p, from, func(e *kv.Entry) bool {
		if c.full() {
			next = bytes.Clone(e.Key)
			return false
		}
		dead := retention.DeadSince(e)
		c.Replica.Due.Lower(p, dead) // also for the batch, whose purge may fail
		if e.Live(now) {
			c.report.Live++
			return true
		}
		c.report.Dead++
		c.report.DeadBytes += int64(len(e.Key) + len(e.Value))
		if dead < c.plan.Cutoff {
			c.batch[p] = append(c.batch[p], kv.Ref{Key: bytes.Clone(e.Key), Version: e.Version})
			c.count, c.keyBytes = c.count+1, c.keyBytes+len(e.Key)
		}
		return true
	})
	c.report.Scanning += time.Since(began)
	if err != nil {
		return nil, fmt.Errorf("scan partition %d for tombstones: %w", p, err)
	}
	return next, nil
}

// flush runs steps 2 to 5 on the batch, and empties it.
func (c *collection) flush(ctx context.Context) error {
	defer func() { c.batch, c.count, c.keyBytes = map[int][]kv.Ref{}, 0, 0 }()
	c.filter(ctx, c.catchUp)
	c.filter(ctx, c.confirm)
	pinned := c.Ring.Acquire() // no rebalance can complete meanwhile
	defer pinned.Release()
	if pinned.Version() != c.s.Version() || !pinned.Settled() || c.plan.Revoked() {
		return nil
	}
	threshold := kv.Reading(c.plan.Cutoff)
	c.filter(ctx, func(ctx context.Context, to *replica.Remote, partitions []int) veto {
		if to.RaiseThresholds(ctx, threshold, partitions) != nil {
			return veto{partitions: partitions}
		}
		return veto{}
	})
	if len(c.batch) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	partitions := slices.Sorted(maps.Keys(c.batch))
	if err := c.Replica.RaiseThresholds(ctx, c.s.Version(), threshold, partitions); err != nil {
		return err
	}
	for refs := range slices.Chunk(c.refs(partitions), tombstonesPerCall) {
		if c.Coordinator.Purge(ctx, c.s, refs) == 0 {
			break
		}
	}
	return nil
}

func (c *collection) refs(partitions []int) (all []kv.Ref) {
	for _, p := range partitions {
		all = append(all, c.batch[p]...)
	}
	return all
}

// veto is the part of a batch that has to wait for a later pass.
type veto struct {
	partitions []int
	keys       map[string]bool
}

// filter runs a step with each other replica of the batch's partitions, and applies their vetoes.
func (c *collection) filter(ctx context.Context, step func(context.Context, *replica.Remote, []int) veto) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	members := c.s.Ring.Members()
	shared, vetoes := make([][]int, len(members)), make([]veto, len(members))
	for p := range c.batch {
		for _, at := range c.s.Ring.Replicas(p)[1:] {
			shared[at] = append(shared[at], p)
		}
	}
	var asking errgroup.Group
	asking.SetLimit(askedAtOnce)
	for at, partitions := range shared {
		if len(partitions) > 0 {
			asking.Go(func() error {
				vetoes[at] = step(ctx, replica.NewRemote(c.Peers, c.s, &members[at]), partitions)
				return nil
			})
		}
	}
	_ = asking.Wait()
	for at, v := range vetoes {
		for _, p := range shared[at] {
			c.batch[p] = slices.DeleteFunc(c.batch[p], func(ref kv.Ref) bool { return v.keys[string(ref.Key)] })
			if len(c.batch[p]) == 0 || slices.Contains(v.partitions, p) {
				delete(c.batch, p)
			}
		}
	}
}

// catchUp is step 2. A partition that needed repair waits, because a third replica may need the same
// entries. If a store is too full to be repaired, collection goes ahead to make room.
func (c *collection) catchUp(ctx context.Context, with *replica.Remote, partitions []int) veto {
	repaired := map[int]bool{}
	local := oldEntries{c.Replica.Local(false), kv.Reading(c.plan.Cutoff), func(key []byte) { repaired[c.s.Ring.Partition(key)] = true }}
	remote := local
	remote.Replica = with
	moved, err := antientropy.Exchange(ctx, local, remote, partitions, c.options)
	return veto{partitions: slices.DeleteFunc(slices.Clone(partitions), func(p int) bool {
		return !repaired[p] && (err == nil || errors.Is(err, kv.ErrFull) || slices.Contains(moved.Done, p))
	})}
}

// confirm is step 3.
func (c *collection) confirm(ctx context.Context, with *replica.Remote, partitions []int) veto {
	v := veto{keys: map[string]bool{}}
	for refs := range slices.Chunk(c.refs(partitions), tombstonesPerCall) {
		for i, held := range with.Versions(ctx, refs) {
			evicted := evict.IsFloor(held.Entry.Version) && held.Entry.Version.Time >= refs[i].Version.Time
			if !evicted && (held.Err != nil || held.Entry.Version != refs[i].Version) {
				v.keys[string(refs[i].Key)] = true
			}
		}
	}
	return v
}

// oldEntries limits an exchange to the entries below a Version.Time.
type oldEntries struct {
	antientropy.Replica
	below    uint64
	repaired func(key []byte)
}

// List implements [antientropy.Replica].
func (o oldEntries) List(ctx context.Context, partition int, from []byte, values bool) ([]kv.Entry, []byte, error) {
	entries, next, err := o.Replica.List(ctx, partition, from, values)
	return slices.DeleteFunc(entries, func(e kv.Entry) bool { return e.Version.Time >= o.below }), next, err
}

// Apply implements [antientropy.Replica].
func (o oldEntries) Apply(ctx context.Context, entries []kv.Entry) ([]kv.Version, error) {
	held, err := o.Replica.Apply(ctx, entries)
	for i, v := range held {
		if v == entries[i].Version && v.Time < o.below {
			o.repaired(entries[i].Key)
		}
	}
	return held, err
}
