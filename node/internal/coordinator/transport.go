package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/clock"
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/ranking"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Transport sends calls to members, including this node's own replica, and knows which of them respond.
// It is safe for concurrent use.
type Transport struct {
	// Outstanding holds the forwarded writes, whose tickets their coordinators may ask to extend.
	Outstanding attempt.Outstanding

	id        uint64 // It is this node's storage ID.
	zone      distance.Zone
	peers     *peer.Directory
	distances *distance.Table
	keeper    *topology.Keeper
	clock     *clock.Clock
	replica   *replica.Replica
	stall     *replica.StallDetector

	receiving     atomic.Pointer[time.Time] // It is when a slow request last made progress, or nil.
	delayedWrites atomic.Int32              // It counts the rounds that are sending in the order ownReplicaLast.
	overdue       overdueReplicas
	zonePause     atomic.Int32 // It counts down the reads that are forwarded regardless of zones.
}

// NewTransport returns a node's transport.
func NewTransport(self *member.Self, local *replica.Replica, stall *replica.StallDetector, clock *clock.Clock) *Transport {
	return &Transport{
		id: self.ID, zone: self.Zone, peers: self.Peers, distances: self.Distances, keeper: self.Keeper,
		clock: clock, replica: local, stall: stall,
	}
}

// Call runs a call on a member's replica; see [peer.Client.Do]. A peer's ErrStale becomes a [member.Refused].
func (t *Transport) Call(ctx context.Context, m *ring.Member, call *peer.Call) error {
	return t.callWith(ctx, (*peer.Client).Do, m, call)
}

// Ask runs one read on a member's replica. Its key may still be in use after ctx is cancelled.
func (t *Transport) Ask(ctx context.Context, s *topology.State, m *ring.Member, op kv.Op) kv.Result {
	call := &peer.Call{Lane: peer.ReplicaReads, Ring: s.Version(), Read: s.Read.Version(), Ops: []kv.Op{op}, Results: make([]kv.Result, 1)}
	if err := t.callWith(ctx, (*peer.Client).DoWhileResponsive, m, call); err != nil {
		return kv.Result{Err: err}
	}
	return call.Results[0]
}

// Forward sends a client's operations to another node, which coordinates them. It fills the call's results.
func (t *Transport) Forward(ctx context.Context, s *topology.State, m *ring.Member, call *peer.Call) {
	send := t.sender(s, m)
	call.Lane = peer.Reads
	for i := range call.Ops {
		op := &call.Ops[i]
		if op.Verb != kv.Get {
			call.Lane = peer.Writes
		}
		if op.Verb.IsWrite() && op.Tag == nil { // Without a ticket, the outcome of an abandoned write stays unknown.
			send = (*peer.Client).Do
		}
	}
	if call.Lane == peer.Writes {
		t.Outstanding.Add(call.Ops)
		defer t.Outstanding.Remove(call.Ops)
	} else if t.zone != "" {
		defer t.noteZoneRead(m, call, time.Now())
	}
	if err := t.callWith(ctx, send, m, call); err != nil {
		for i := range call.Results {
			call.Results[i] = kv.Result{Err: fmt.Errorf("forward %s to %s: %w", call.Ops[i].Verb, m.Name, err)}
		}
	}
}

// sendFunc is a method of peer.Client that sends a call.
type sendFunc func(*peer.Client, context.Context, *peer.Call) error

// sender returns how to send a call that is safe to abandon. The call is abandoned if its member stops
// responding and a majority can do without it. A suspected member is only asked as the last resort, so
// that call is never abandoned.
func (t *Transport) sender(s *topology.State, m *ring.Member) sendFunc {
	if s.Read.Copies() < 3 || t.suspects(m) {
		return (*peer.Client).Do
	}
	return (*peer.Client).DoWhileResponsive
}

// callWith runs a call on this node's replica, or sends it to another member with send. It notes if the replica is overdue.
func (t *Transport) callWith(ctx context.Context, send sendFunc, m *ring.Member, call *peer.Call) (err error) {
	if m.Storage == t.id {
		err = t.callSelf(ctx, m, call)
	} else {
		err = t.callPeer(ctx, send, m, call)
	}
	if errors.Is(err, timelimit.ErrOverdue) {
		t.NoteOverdue(m)
	}
	return err
}

func (t *Transport) callSelf(ctx context.Context, m *ring.Member, call *peer.Call) error {
	if patience := timelimit.PatienceOf(ctx); patience.IsLimited() && t.stall.MayStall {
		var abandon context.CancelFunc
		ctx, abandon = context.WithCancel(ctx) // An overdue call should not go on reading.
		defer abandon()
	}
	err := t.stall.Await(ctx, nil, func() { t.replica.Serve(ctx, call) })
	switch {
	case errors.Is(err, timelimit.ErrOverdue):
		return fmt.Errorf("%s: %w: %w", m.Name, peer.ErrUnavailable, err)
	case err != nil:
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	return nil
}

func (t *Transport) callPeer(ctx context.Context, send sendFunc, m *ring.Member, call *peer.Call) error {
	client, err := t.peers.To(m)
	if err != nil {
		return err
	}
	if err := send(client, ctx, call); err != nil {
		return err
	}
	for i := range call.Results {
		if r := &call.Results[i]; errors.Is(r.Err, peer.ErrStale) {
			r.Err = &member.Refused{By: m.Name, Err: r.Err}
		}
	}
	return nil
}

// readOrder returns the indexes in plan.Members of the replicas that a read may ask, by rank, and the errors of
// those that are down. This node is the first of its rank. Healthy peers are in the order of [Transport.prefers].
func (t *Transport) readOrder(plan *topology.ReplicaPlan, now time.Time, calls []*MemberCall) (order []int, down []error) {
	var ranked [ranking.Unfit + 1][]int
	ranked[ranking.Healthy] = make([]int, 0, len(plan.Members))
	if plan.Self >= 0 && plan.Read.Of.Has(plan.Self) {
		signals, _ := t.signalsOf(plan.Members[plan.Self], now) // This node is never down.
		rank := ranking.Of(signals, ranking.ForOwnCopy)
		ranked[rank] = append(ranked[rank], plan.Self)
	}
	firstPeer := len(ranked[ranking.Healthy])
	for at, m := range plan.Members {
		if at == plan.Self || !plan.Read.Of.Has(at) {
			continue
		}
		signals, err := t.signalsOf(m, now)
		if err != nil {
			down = append(down, err)
			continue
		}
		rank := ranking.Of(signals, ranking.ForQuorum)
		equals := ranked[rank]
		place := len(equals)
		for rank == ranking.Healthy && place > firstPeer && t.prefers(m, plan.Members[equals[place-1]], calls) {
			place--
		}
		ranked[rank] = slices.Insert(equals, place, at)
	}
	order = ranked[ranking.Healthy]
	for _, worse := range ranked[ranking.Healthy+1:] {
		order = append(order, worse...)
	}
	return order, down
}

// prefers reports whether a read should ask a rather than b. The nearer one wins, then one in this node's zone, and then
// one that has a call already.
func (t *Transport) prefers(a, b *ring.Member, calls []*MemberCall) bool {
	isCalled := func(m *ring.Member) bool {
		return slices.ContainsFunc(calls, func(mc *MemberCall) bool { return mc.member.Storage == m.Storage })
	}
	return t.zone.Prefers(a, b, t.distances.Nearer, isCalled(a) && !isCalled(b))
}

// NoteReceiving records that a request from another node has been arriving for a noticeable time.
func (t *Transport) NoteReceiving(from string) {
	t.receiving.Store(new(time.Now()))
	t.peers.Receiving(from)
}

// LastTransfer returns when a large value last made progress between this node and another, or the zero time.
func (t *Transport) LastTransfer(name string) time.Time {
	client, err := t.peers.Client(name)
	if err != nil {
		return time.Time{}
	}
	return client.LastTransfer()
}

// lastTransferAmong returns when a large value last made progress between this node and one of some members, or the zero time.
func (t *Transport) lastTransferAmong(members []*ring.Member) (last time.Time) {
	for _, m := range members {
		if at := t.LastTransfer(m.Name); at.After(last) {
			last = at
		}
	}
	return last
}

// LastTransferOfAny returns when a large value last made progress between this node and any other, or the
// zero time.
func (t *Transport) LastTransferOfAny() (last time.Time) {
	for _, client := range t.peers.Clients() {
		if at := client.LastTransfer(); at.After(last) {
			last = at
		}
	}
	return last
}
