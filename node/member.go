package node

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Errors of a node's place in the ring: those of package topology.
var (
	ErrMemberUp   = topology.ErrMemberUp   // Forget of a member that is up
	ErrNoMember   = topology.ErrNoMember   // Forget of what is no member
	ErrTooFew     = topology.ErrTooFew     // a majority, or the replicas that know all writes, would be gone
	ErrLastMember = topology.ErrLastMember // Leave of the only member
	ErrBusy       = topology.ErrBusy       // another change of the ring is under way
	ErrBlocked    = topology.ErrBlocked    // the ring cannot change while a member is down
	ErrRemoved    = topology.ErrRemoved    // Run, where the cluster has gone on without this node's store: see Reset
	ErrForsaken   = topology.ErrForsaken   // Run, where no member is found of the cluster that the node was to join
	ErrSetBack    = topology.ErrSetBack    // Run, where the store is at an older state than others know it was
)

// ErrLostStore is returned by Run where the store has lost what it held, so that
// this node is not any more who the ring takes it for. The process may go on as
// another member, over a store that is opened anew.
var ErrLostStore = errors.New("the node's store has lost data")

// Leave makes this node leave the ring. It returns as soon as that is under
// way: Left tells when what it held is handed over, and Status how far it is.
// Where it leaves already it does nothing. Its errors are ErrLastMember, ErrTooFew,
// ErrBusy, ErrBlocked, peer.ErrLate and ErrNotReady.
func (n *Node) Leave(ctx context.Context) error {
	if kv.Late(ctx) {
		return peer.Late(n.cfg.Name)
	}
	err := n.keeper.MayLeave()
	if errors.Is(err, topology.ErrNoRing) {
		return n.notReady()
	}
	if err != nil {
		return err
	}
	select {
	case n.leave <- struct{}{}:
	default:
	}
	return nil
}

// leaves leaves the ring when it is asked to, or ends with ctx.
func (n *Node) leaves(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.leave:
		}
		if err := n.keeper.Leave(ctx); err != nil && ctx.Err() == nil {
			n.logger.Warn("cannot leave the cluster; this node remains a member", "error", err)
		}
	}
}

// Left is closed when this node is out of the ring for good, and its process
// may end.
func (n *Node) Left() <-chan struct{} { return n.keeper.Left() }

// Needed returns nil where nothing is lost when this node ends for good now, with what
// it holds. Else the error says whom to wait for.
func (n *Node) Needed() error { return n.keeper.Needed() }

// Forget removes a member that is down and will not come back, and returns
// when that is decided. With force it is removed also where that may lose
// data. Its errors are ErrMemberUp, ErrNoMember, ErrTooFew, ErrLastMember,
// ErrNotReady, ErrBusy, peer.ErrLate and ctx's.
func (n *Node) Forget(ctx context.Context, name string, force bool) error {
	return n.changeRing(ctx, func() error {
		if force {
			n.mergeBeforeForce(ctx, name)
		}
		return n.keeper.Forget(ctx, name, force)
	})
}

// changeRing does what an operator wants of the ring. Who was given up does not, or it would
// give up the others.
func (n *Node) changeRing(ctx context.Context, change func() error) error {
	if kv.Late(ctx) {
		return peer.Late(n.cfg.Name)
	}
	if _, err := n.state(); err != nil {
		return err
	}
	err := change()
	if errors.Is(err, topology.ErrNoRing) {
		return n.notReady()
	}
	return err
}

// MaxReplicas is the largest number of replicas that a cluster may be given.
const MaxReplicas = topology.MaxReplicas

// ReplicasPlan is what another number of replicas would change.
type ReplicasPlan struct {
	Members  int
	From, To int // how many copies each partition is to have, now and then
	Copies   int // how many it would have: no more than there are members
	// Made and Dropped is how many copies of partitions members would fetch, and how many
	// give up; BytesToCopy and BytesToFree is about how much that is.
	Made, Dropped            int
	BytesToCopy, BytesToFree int64
	// Spare is how many members may be lost at once then without an acknowledged write
	// being lost, and Absent how many may be down while all keys are served.
	Spare, Absent int
}

// PlanReplicas returns what SetReplicas would change now. Its errors are those of
// SetReplicas.
func (n *Node) PlanReplicas(ctx context.Context, replicas int) (ReplicasPlan, error) {
	s, err := n.state()
	if err != nil {
		return ReplicasPlan{}, err
	}
	plan, err := n.keeper.PlanReplicas(replicas)
	if err != nil {
		return ReplicasPlan{}, err
	}
	copies := plan.Ring.Copies()
	size := health.CopySize(s.Read, n.held(ctx, n.pool.View()))
	return ReplicasPlan{
		Members: len(plan.Ring.Members()), From: s.Ring.Record().Replicas, To: replicas, Copies: copies,
		Made: plan.Made, Dropped: plan.Dropped,
		BytesToCopy: int64(float64(plan.Made) * size), BytesToFree: int64(float64(plan.Dropped) * size),
		Spare: quorum.Majority(copies) - 1, Absent: copies - quorum.Majority(copies),
	}, nil
}

// SetReplicas changes how many replicas each key is to have, 1 to MaxReplicas, and returns
// when that is decided: Status tells how far it is. Its errors are ErrBusy, ErrBlocked,
// ErrTooFew, peer.ErrLate, ErrNotReady and ctx's.
func (n *Node) SetReplicas(ctx context.Context, replicas int) error {
	return n.changeRing(ctx, func() error { return n.keeper.SetReplicas(ctx, replicas) })
}
