package coordinator

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// This file exports internals to the tests that need a cluster. These import package node, so they
// cannot be in this package.

var StripeOf = stripeOf

// CountGrouped makes c increment count for each call that passes through the queue of small writes.
func (c *Coordinator) CountGrouped(count *int) {
	run := c.groups.run
	c.groups.run = func(ctx context.Context, call *peer.Call, forwarded []forwardedOps) {
		*count++
		run(ctx, call, forwarded)
	}
}

// Restamp gives a key a new version.
func (c *Coordinator) Restamp(ctx context.Context, key []byte) error {
	return acceptors{c: c, s: c.Self.Keeper.State()}.restamp(ctx, key)
}

// Rewrite restamps an entry through a quorum that includes one of its holders.
func (c *Coordinator) Rewrite(ctx context.Context, e *kv.Entry, holders quorum.Mask) error {
	return c.rewrite(ctx, c.Self.Keeper.State(), e, holders)
}

// WriteWithoutRead runs a dependent write as if the local copy were missing, and takes no lock.
func (c *Coordinator) WriteWithoutRead(ctx context.Context, op *kv.Op) kv.Result {
	a, err := c.admit(ctx, 0, 0)
	if err != nil {
		return kv.Result{Err: err}
	}
	defer a.release()
	// A barrier that any version satisfies forces the prepare round.
	ops := []kv.Op{*op, {Verb: kv.Barrier, Entry: kv.Entry{Key: op.Key, Version: kv.Version{Time: 1}}}}
	var results [2]kv.Result
	c.proposer.Run(ctx, acceptors{c: c, s: a.s}, ops, results[:], noLocalCopy)
	return results[0]
}

var Trusted = (*OwnCopy).trusted

// DistrustEnd returns when the distrust ends. Each call of Distrust changes the pointer.
func (o *OwnCopy) DistrustEnd() *time.Time { return o.until.Load() }

// EndDistrust ends the distrust at once.
func (o *OwnCopy) EndDistrust() { o.until.Store(nil) }

// Resend replicates an Apply as if an earlier round had sent it under an older ring.
func (c *Coordinator) Resend(ctx context.Context, op kv.Op) error {
	a, err := c.admit(ctx, 0, 0)
	if err != nil {
		return err
	}
	defer a.release()
	w := c.newBatchWrite(1)
	defer w.free()
	w.ops = append(w.ops, op)
	w.indexes = append(w.indexes, 0)
	w.markSent()
	var results [1]kv.Result
	w.resendIfStale(ctx, a, results[:], peer.ErrStale)
	return results[0].Err
}

// ReplicasAsked returns how many replicas a read of many keys would call.
func (c *Coordinator) ReplicasAsked(reads []kv.Op) int {
	return len(c.newBatchRead(c.Self.Keeper.State(), reads).callsByReplica())
}

var (
	ReadOrder   = (*Transport).readOrder
	AnyImpaired = (*Coordinator).anyImpaired
)

// FindHolders looks for further replicas that hold some entry.
func (c *Coordinator) FindHolders(ctx context.Context, plan *topology.ReplicaPlan, known quorum.Mask) {
	c.findHolders(ctx, c.Self.Keeper.State(), plan, &kv.Entry{Key: []byte("k")}, known)
}

// MarkOverdue records that a member has kept a read waiting.
func (t *Transport) MarkOverdue(m *ring.Member) { t.overdue.add(m.Storage, time.Now()) }

// PauseZone has the effect of a late answer from this node's zone.
func (t *Transport) PauseZone() { t.zonePause.Store(readsWithoutZone) }
