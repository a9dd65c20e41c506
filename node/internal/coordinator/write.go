package coordinator

import (
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/eviction"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A quorum write has three steps:
//
//  1. Lock the key, which serializes its writes on this coordinator.
//  2. Choose a version above the clock and the local entry, or above a quorum read if that entry may be stale.
//  3. Send the entry to the replicas of all live rings, and acknowledge it when a quorum of each has exactly
//     this version (replicate.go). It never gets a second version, because a replica may have stored the first.

// writeAll runs operations of one kind: Write or Create on distinct keys, or Blind, of which the last on
// a key wins.
func (c *Coordinator) writeAll(ctx context.Context, a *admission, ops []kv.Op, results []kv.Result) {
	if err := c.checkClock(a.s, ops); err != nil {
		kv.FailAll(results, err)
		return
	}
	unlock, err := c.locks.lockAll(ctx, ops)
	if err != nil {
		kv.FailAll(results, notSent(err))
		return
	}
	defer unlock()

	c.extendTickets(ctx, a.from, ops)
	highestHeld := c.Replica.Log.Highest()
	firstReading, current, err := c.stampAll(ctx, a.s, ops)
	if err != nil {
		kv.FailAll(results, notSent(err))
		return
	}
	w := c.newBatchWrite(len(ops))
	defer w.free()
	var unread kv.Result
	now := c.Clock.Now()
	for i := range ops {
		old := &unread
		if current != nil {
			old = &current[i]
		}
		e, result, changed := c.evaluator.decide(&ops[i], &old.Entry, old.Err, firstReading+uint64(i), now)
		results[i] = result
		if changed {
			w.indexes = append(w.indexes, i)
			w.ops = append(w.ops, kv.Op{Verb: kv.Apply, Entry: e, Need: ops[i].Need})
		}
	}
	if a.s.Read.Copies() > 1 && c.exactlyOnce() {
		w.addTraces(ops, results, highestHeld)
	}

	w.apply(ctx, a, results)
	for i := range ops {
		redactFailure(&ops[i], &results[i])
	}
}

// checkClock returns peer.ErrNotSent if clock skew keeps this node from coordinating any of the writes,
// so that they go to another replica.
func (c *Coordinator) checkClock(s *topology.State, ops []kv.Op) error {
	if c.Clock.Skew() == nil {
		return nil
	}
	for i := range ops {
		plan := c.majorityPlan(s, ops[i].Key)
		if err := c.Clock.CheckCoordinator(&plan, c.Self.Up); err != nil {
			return peer.NotSent(fmt.Errorf("%s: %w: %w", c.Self.Name, peer.ErrUnavailable, err))
		}
	}
	return nil
}

// createBackdate is how far an [opkind.Create] is backdated, in clock readings. That exceeds the clock skew, so
// a concurrent write through another node wins. Half a millisecond less avoids the readings issued at that time.
const createBackdate = uint64(skew.Backdate/time.Millisecond)<<16 - 1<<15

// stampAll reserves consecutive clock readings for ops, and returns the first. It also returns the current
// entries of their keys, or nil if the writes are blind.
func (c *Coordinator) stampAll(ctx context.Context, s *topology.State, ops []kv.Op) (first uint64, current []kv.Result, err error) {
	kind := opkind.Of(&ops[0])
	if kind == opkind.Create {
		first, err = c.Clock.Stamp(ctx, len(ops))
		current = c.currentEntries(ctx, s, ops)
		return first - createBackdate, current, err
	}
	if kind != opkind.Blind {
		current = c.currentEntries(ctx, s, ops)
	}
	for i := range current {
		c.HLC.Observe(current[i].Entry.Version.Time)
	}
	first, err = c.Clock.Stamp(ctx, len(ops))
	return first, current, err
}

// currentEntries returns the entry of each operation's key. Their values are undefined.
func (c *Coordinator) currentEntries(ctx context.Context, s *topology.State, ops []kv.Op) []kv.Result {
	current := make([]kv.Result, len(ops))
	reads := make([]kv.Op, len(ops))
	for i := range ops {
		reads[i] = opkind.NewRead(ops[i].Key, false)
	}
	if allAlone(s, ops) {
		c.Replica.Read(ctx, reads, current, 0)
		return current
	}
	if opkind.Of(&ops[0]) == opkind.Create { // With a stale local copy, it would overwrite a value unnoticed.
		return c.readNewestOfAll(ctx, s, reads)
	}
	c.Replica.Recall(ctx, reads, current)
	inParallel(len(ops), func(i int) func() {
		isTrusted := c.OwnCopy.trusted(s, c.Self.ID, s.Ring.Partition(ops[i].Key), ops[i].Verb)
		if isTrusted && answered(current[i].Err) && !c.announcesExpiry(&current[i].Entry) {
			return nil
		}
		return func() { current[i] = c.readNewest(ctx, s, &reads[i]) }
	})
	return current
}

// announcesExpiry reports whether replacing an entry would send an event that it has expired. The local copy
// does not suffice for that, because another coordinator may have replaced the entry already.
func (c *Coordinator) announcesExpiry(e *kv.Entry) bool {
	return c.expiries != nil && c.expiries.Reports(e.Expires) && e.Expired(c.Clock.Now())
}

// readNewest returns a key's newest entry on a read quorum, without its value and without read repair.
func (c *Coordinator) readNewest(ctx context.Context, s *topology.State, read *kv.Op) kv.Result {
	plan := c.majorityPlan(s, read.Key)
	answers, err := c.readQuorum(ctx, s, &plan, read, nil)
	if err != nil {
		return kv.Result{Err: err}
	}
	return c.newestOf(answers)
}

// newestOf returns the entry that a write must exceed. An eviction floor counts as a tombstone.
func (c *Coordinator) newestOf(answers []quorum.Answer) kv.Result {
	held := eviction.WithoutFloors(answers)
	if at, _ := quorum.Newest(held, c.Clock.Now()); at >= 0 {
		return kv.Result{Entry: held[at].Entry}
	}
	if at, _ := quorum.Newest(answers, c.Clock.Now()); at >= 0 {
		return kv.Result{Entry: kv.Entry{Version: answers[at].Entry.Version, Deleted: true}}
	}
	return kv.Result{Err: kv.ErrNotFound}
}
