package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// What becomes of an operation while the ring changes: a node that knows a newer ring than
// who asks it refuses with peer.ErrStale, and has done nothing. That ring is learned then,
// and the operation begins again where it came from, at the node of its client.
//
// Only a write that has its stamp does not begin again, for some replicas may hold it: its
// coordinator gives the same entry under the same stamp to the replicas of the newer ring.

// maxRefused is how often something is tried again that was refused. One change of the ring
// is several steps, and each may be met.
const maxRefused = 8

// retry runs try, and runs it again while it is refused by who knows a newer ring. That is
// learned in between; the admission a, unless it is nil, is under the newest ring then. Its
// error is that of try, or peer.ErrUnavailable where the ring is not to be had.
func (n *Node) retry(ctx context.Context, a *admission, try func() error) error {
	for attempt := 0; ; attempt++ {
		err := try()
		if !errors.Is(err, peer.ErrStale) {
			return err
		}
		if attempt == maxRefused {
			return fmt.Errorf("the ring changed too often during the request: %w: %s", peer.ErrUnavailable, err.Error())
		}
		if a != nil {
			a.s.Release() // who learns a ring may have to wait for users of the older one
		}
		err = n.learnFrom(ctx, err)
		if a != nil {
			a.s = n.keeper.Acquire()
		}
		if err != nil {
			return fmt.Errorf("refresh the ring: %w: %s", peer.ErrUnavailable, err.Error())
		}
	}
}

// How an operation begins again that other writes of its key have overtaken.
const (
	maxOvertaken = 100                    // times
	backOffStep  = 100 * time.Microsecond // by which its pauses grow: a quarter of a second in all
)

// backOff waits before an operation that was overtaken begins again, and reports whether it should.
// The pause is random: coordinators that begin again at once keep overtaking each other, as the
// duelling proposers of Paxos do.
func backOff(ctx context.Context, attempt int) bool {
	if attempt >= maxOvertaken {
		return false
	}
	time.Sleep(rand.N(1 + time.Duration(attempt)*backOffStep))
	return ctx.Err() == nil
}

// refused is peer.ErrStale, and who said so.
type refused struct {
	by  string
	err error
}

func (e *refused) Error() string { return e.err.Error() }
func (e *refused) Unwrap() error { return e.err }

// learnFrom learns the ring from the node whose refusal err is, unless it is this one.
func (n *Node) learnFrom(ctx context.Context, err error) error {
	refusal, ok := errors.AsType[*refused](err)
	if !ok || refusal.by == n.cfg.Name {
		return nil
	}
	return n.keeper.Refresh(ctx, refusal.by)
}

// call has a member perform a call, see [peer.Client.Do]; this node as a replica. What
// another refuses is marked as refused by it.
func (n *Node) call(ctx context.Context, m *ring.Member, call *peer.Call) error {
	return n.callBy(ctx, (*peer.Client).Do, m, call)
}

// sendFunc is a way to have a peer perform a call.
type sendFunc func(*peer.Client, context.Context, *peer.Call) error

// sender returns how to send a call that is safe to abandon. A member that stops responding is
// given up if a majority can do without it, unless it is being asked as the last resort.
func (n *Node) sender(s *topology.State, m *ring.Member) sendFunc {
	if s.Read.Copies() < 3 || n.suspects(m) {
		return (*peer.Client).Do
	}
	return (*peer.Client).DoWhileResponsive
}

// suspects reports whether a member has recently stopped responding.
func (n *Node) suspects(m *ring.Member) bool {
	if m.Storage == n.id {
		return false
	}
	client, err := n.peers.To(m)
	return err == nil && client.Suspect(time.Now())
}

// callBy is call with a choice of how to send.
func (n *Node) callBy(ctx context.Context, send sendFunc, m *ring.Member, call *peer.Call) error {
	if m.Storage == n.id {
		if err := n.stall.Await(ctx, nil, func() { n.replica.Serve(ctx, call) }); err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
		return nil
	}
	client, err := n.peers.To(m)
	if err == nil {
		err = send(client, ctx, call)
	}
	if err != nil {
		return err
	}
	for i := range call.Results {
		if r := &call.Results[i]; errors.Is(r.Err, peer.ErrStale) {
			r.Err = &refused{by: m.Name, err: r.Err}
		}
	}
	return nil
}
