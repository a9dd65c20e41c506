package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Transport sends calls to members, including this node's own replica, and knows which of them respond.
// It is safe for concurrent use.
type Transport struct {
	id      uint64 // this node's storage ID
	peers   *peer.Directory
	replica *replica.Replica
	stall   *replica.StallDetector

	Outstanding   attempt.Outstanding
	receiving     atomic.Pointer[time.Time] // when a slow request last made progress; nil if none has
	delayedWrites atomic.Int32              // the rounds that delay their own call; see ownReplicaLast
}

// Call runs a call on a member; see [peer.Client.Do]. A peer's ErrStale becomes a [member.Refused].
func (t *Transport) Call(ctx context.Context, m *ring.Member, call *peer.Call) error {
	return t.callBy(ctx, (*peer.Client).Do, m, call)
}

// sendFunc is a method of peer.Client that sends a call.
type sendFunc func(*peer.Client, context.Context, *peer.Call) error

// sender returns how to send a call that is safe to abandon. A member that stops responding is
// given up if a majority can do without it, unless it is being asked as the last resort.
func (t *Transport) sender(s *topology.State, m *ring.Member) sendFunc {
	if s.Read.Copies() < 3 || t.suspects(m) {
		return (*peer.Client).Do
	}
	return (*peer.Client).DoWhileResponsive
}

// suspects reports whether a member has recently stopped responding.
func (t *Transport) suspects(m *ring.Member) bool {
	if m.Storage == t.id {
		return false
	}
	client, err := t.peers.To(m)
	return err == nil && client.Suspect(time.Now())
}

// callBy is call with a choice of how to send.
func (t *Transport) callBy(ctx context.Context, send sendFunc, m *ring.Member, call *peer.Call) error {
	if m.Storage == t.id {
		if err := t.stall.Await(ctx, nil, func() { t.replica.Serve(ctx, call) }); err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
		return nil
	}
	client, err := t.peers.To(m)
	if err == nil {
		err = send(client, ctx, call)
	}
	if err != nil {
		return err
	}
	for i := range call.Results {
		if r := &call.Results[i]; errors.Is(r.Err, peer.ErrStale) {
			r.Err = &member.Refused{By: m.Name, Err: r.Err}
		}
	}
	return nil
}

// Ask runs one read on a replica. Its key may still be in use after ctx is cancelled.
func (t *Transport) Ask(ctx context.Context, s *topology.State, m *ring.Member, op kv.Op) kv.Result {
	call := &peer.Call{Lane: peer.ReplicaReads, Ring: s.Version(), Read: s.Read.Version(), Ops: []kv.Op{op}, Results: make([]kv.Result, 1)}
	if err := t.callBy(ctx, (*peer.Client).DoWhileResponsive, m, call); err != nil {
		return kv.Result{Err: err}
	}
	return call.Results[0]
}

// Forward sends operations to their coordinator.
func (t *Transport) Forward(ctx context.Context, s *topology.State, m *ring.Member, call *peer.Call) {
	send := t.sender(s, m)
	call.Lane = peer.Reads
	for i := range call.Ops {
		op := &call.Ops[i]
		if op.Verb != kv.Get {
			call.Lane = peer.Writes
		}
		if op.Verb.IsWrite() && op.Tag == nil { // its outcome could not be resolved
			send = (*peer.Client).Do
		}
	}
	if call.Lane == peer.Writes {
		t.Outstanding.Add(call.Ops)
		defer t.Outstanding.Remove(call.Ops)
	}
	if err := t.callBy(ctx, send, m, call); err != nil {
		for i := range call.Results {
			call.Results[i] = kv.Result{Err: fmt.Errorf("forward %s to %s: %w", call.Ops[i].Verb, m.Name, err)}
		}
	}
}

// lags reports whether a member has recently been slow to answer.
func (t *Transport) lags(m *ring.Member) bool {
	client, err := t.peers.To(m)
	return err == nil && client.Silent(time.Now()) > hedgeAfter
}

// inOrder returns the indexes in to.Members of the replicas that a read may ask: this node first, and the
// slow ones last. absent has the errors of those that are down.
func (t *Transport) inOrder(to *topology.ReplicaPlan, now time.Time) (order []int, absent []error) {
	order = make([]int, 0, len(to.Members))
	var slow []int
	switch {
	case to.Self < 0 || !to.Read.Of.Has(to.Self):
	case t.stall.Silent() > hedgeAfter:
		slow = append(slow, to.Self)
	default:
		order = append(order, to.Self)
	}
	for at, m := range to.Members {
		if at == to.Self || !to.Read.Of.Has(at) {
			continue
		}
		client, err := t.peers.To(m)
		switch {
		case err != nil:
			absent = append(absent, err)
		case client.Silent(now) > hedgeAfter, client.Suspect(now):
			slow = append(slow, at)
		default:
			order = append(order, at)
		}
	}
	return append(order, slow...), absent
}

// NoteReceiving records that a request from another node has been arriving for a noticeable time.
func (t *Transport) NoteReceiving(from string) {
	t.receiving.Store(new(time.Now()))
	t.peers.Receiving(from)
}

// LastTransfer returns when a large value last made progress between this node and another, or the zero
// time. That shows that the other node is running, even if the transfer delays all other traffic.
func (t *Transport) LastTransfer(name string) time.Time {
	client, err := t.peers.Client(name)
	if err != nil {
		return time.Time{}
	}
	return client.LastTransfer()
}

// LastTransferOfAny is LastTransfer for all nodes together.
func (t *Transport) LastTransferOfAny() (last time.Time) {
	for _, client := range t.peers.Clients() {
		if at := client.LastTransfer(); at.After(last) {
			last = at
		}
	}
	return last
}

// NewTransport returns the transport of the node with a storage ID.
func NewTransport(id uint64, peers *peer.Directory, local *replica.Replica, stall *replica.StallDetector) *Transport {
	return &Transport{id: id, peers: peers, replica: local, stall: stall}
}
