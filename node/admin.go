package node

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/recovery"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file is the API for topology changes and recovery. Packages admin and recovery implement them.

// Errors of topology changes.
var (
	ErrMemberUp   = topology.ErrMemberUp   // the member to forget is still up
	ErrNoMember   = topology.ErrNoMember   // the node to forget is not a member
	ErrTooFew     = topology.ErrTooFew     // the change would lose a majority, or acknowledged writes
	ErrLastMember = topology.ErrLastMember // the only member cannot leave
	ErrBusy       = topology.ErrBusy       // another topology change is in progress
	ErrBlocked    = topology.ErrBlocked    // the ring cannot change while a member is down
)

// Errors of [Node.Run].
var (
	ErrRemoved   = topology.ErrRemoved   // the cluster has removed this node's store; see Reset
	ErrForsaken  = topology.ErrForsaken  // no member of the cluster to join was found
	ErrSetBack   = topology.ErrSetBack   // the store was rolled back to an older state
	ErrLostStore = recovery.ErrLostStore // the store has lost data; reopen it and see Node.Handoff
	ErrResume    = recovery.ErrResume    // restart under the former storage ID; see Node.Handoff
)

// ChangeOptions modify Leave, Forget, SetReplicas and SetLayout.
type ChangeOptions = topology.ChangeOptions

// Leave starts to drain this node, unless it is already draining. [Node.Status] shows the progress, and
// [Node.Left] signals completion. Its errors are ErrLastMember, ErrTooFew, ErrBusy, ErrBlocked, kv.ErrFull,
// peer.ErrLate and ErrNotReady.
func (n *Node) Leave(ctx context.Context, opts ChangeOptions) error { return n.admin.Leave(ctx, opts) }

// Left returns a channel that is closed when this node has left the ring permanently, and its process may exit.
func (n *Node) Left() <-chan struct{} { return n.keeper.Left() }

// Needed returns nil if losing this node and its store now would lose no data. Otherwise the error
// names the members to wait for. Another node may get the same answer at the same time; see RequestExit.
func (n *Node) Needed() error { return n.keeper.Needed() }

// RequestExit asks the members to vote on whether this node may exit and lose its store. After a nil result it must
// exit. Otherwise the error is ErrTooFew with the members to wait for, or ctx's. Calls must not overlap.
func (n *Node) RequestExit(ctx context.Context) error { return n.keeper.RequestExit(ctx) }

// Forget removes a member that is permanently down, and returns once the cluster has agreed. With force,
// it removes all members that are down, even if that may lose data. Its errors are ErrMemberUp,
// ErrNoMember, ErrTooFew, ErrLastMember, ErrNotReady, ErrBusy, ErrBlocked, kv.ErrFull, peer.ErrLate and ctx's.
func (n *Node) Forget(ctx context.Context, name string, force bool, opts ChangeOptions) error {
	return n.admin.Forget(ctx, name, force, opts)
}

// Recover brings a cluster back into service with its remaining keys, after too many stores have lost data for
// an automatic rebuild. Each call performs one step, and deletes nothing.
//
// It returns nil when the recovery is complete, and ErrBusy if it must be called again. It returns ErrBlocked
// if members are unavailable, because they may have newer data. With force, it continues without them.
func (n *Node) Recover(ctx context.Context, force bool) error {
	if err := n.recovery.Recover(ctx, force); err != nil {
		return err
	}
	if err := n.announceRecovery(ctx); err != nil { // Full stores must not make the recovery fail.
		n.logger.Warn("cannot record the recovery for backups: take a backup before you replace a disk", "error", err)
	}
	return nil
}

// Handoff returns a function that prepares the reopened store for a new Node, after this one has failed. cause
// is the error from Run: ErrLostStore, ErrSetBack, ErrForsaken or ErrResume. The function deletes no entries,
// except from a cache, and can be called again after an error.
func (n *Node) Handoff(cause error) func(context.Context, kv.Store) error {
	return func(ctx context.Context, store kv.Store) error { return n.recovery.Handoff(ctx, cause, store) }
}

// Reset deletes a store's entries and cluster state, and gives it a new storage ID. Use it after
// ErrRemoved: a removed ID never rejoins.
func Reset(ctx context.Context, store kv.Store, name string, partitions int) error {
	return recovery.ResetStore(ctx, store, name, partitions)
}

// MaxReplicas is the highest supported replication factor.
const MaxReplicas = topology.MaxReplicas

// ReplicasPlan is the effect of changing the replication factor.
type ReplicasPlan struct {
	Members  int
	From, To int // the current and the requested factor
	Copies   int // the resulting factor, which is at most Members
	// Made and Dropped count the partition replicas to create and to delete. BytesToCopy and
	// BytesToFree estimate their size.
	Made, Dropped            int
	BytesToCopy, BytesToFree int64
	// Spare is how many members can then be lost at once without losing an acknowledged write, and
	// Absent how many can be down while all keys are served.
	Spare, Absent int
}

// PlanReplicas returns what SetReplicas would change now. Its errors are those of
// SetReplicas, except for kv.ErrFull; see Preview.
func (n *Node) PlanReplicas(ctx context.Context, replicas int) (ReplicasPlan, error) {
	s, err := n.self.State()
	if err != nil {
		return ReplicasPlan{}, err
	}
	plan, err := n.keeper.PlanReplicas(replicas)
	if err != nil {
		return ReplicasPlan{}, err
	}
	total, err := n.admin.Estimate(ctx, plan, topology.Intent{Replicas: replicas})
	if err != nil {
		return ReplicasPlan{}, err
	}
	copies := plan.Ring.Copies()
	return ReplicasPlan{
		Members: len(plan.Ring.Members()), From: s.Ring.Record().Replicas, To: replicas, Copies: copies,
		Made: plan.Made, Dropped: plan.Dropped,
		BytesToCopy: total.Receives, BytesToFree: total.Frees,
		Spare: quorum.Majority(copies) - 1, Absent: copies - quorum.Majority(copies),
	}, nil
}

// SetReplicas sets the replication factor, from 1 to MaxReplicas, and returns once the cluster has agreed.
// Status shows the progress. Its errors are ErrBusy, ErrBlocked, ErrTooFew, kv.ErrFull, peer.ErrLate, ErrNotReady and ctx's.
func (n *Node) SetReplicas(ctx context.Context, replicas int, opts ChangeOptions) error {
	return n.admin.SetReplicas(ctx, replicas, opts)
}
