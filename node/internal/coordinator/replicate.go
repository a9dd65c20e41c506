package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// round has operations of one kind, Apply, Promise, Withdraw or Purge, performed by all
// replicas of their keys at once, and counts who did.
//
// It is over for its caller as soon as every operation is decided: a replica
// that is slow holds up nothing that does not need it. What such a one answers
// later is still listened to, for the hints.
type round struct {
	node *Coordinator
	s    *topology.State
	ops  []kv.Op                // whose bytes nobody changes
	to   []topology.ReplicaPlan // by operation

	running atomic.Int32 // calls that have not ended, plus one while they are started

	mu        sync.Mutex // guards what follows
	votes     []vote     // by operation
	open      int        // operations that are not decided
	decided   chan struct{}
	ended     chan struct{} // closed when nothing of it is on its way any more
	contested chan struct{} // signalled when a concurrent write has cost a vote
	answered  chan struct{} // signalled by each answer if entries are withheld, and nil otherwise
	stale     string        // a node that knows a newer ring than s; "" for none
	held      *holdBack     // nil unless this node's own call is delayed
}

// MemberCall is the part of a round, or of a read of many keys, that one replica performs.
type MemberCall struct {
	member *ring.Member
	at     []int // operations
	bit    []int // of each, the replica's place in its plan
	Call   peer.Call
}

var memberCalls = sync.Pool{New: func() any { return new(MemberCall) }}

// NewMemberCall returns an empty pooled call, which the caller must free.
func NewMemberCall() *MemberCall { return memberCalls.Get().(*MemberCall) }

// callOf returns the call of a member, which it adds to calls if there is none.
func callOf(calls *[]*MemberCall, m *ring.Member) *MemberCall {
	for _, c := range *calls {
		if c.member.Storage == m.Storage {
			return c
		}
	}
	c := NewMemberCall()
	c.member, *calls = m, append(*calls, c)
	return c
}

// add adds an operation, and room for its result.
func (c *MemberCall) add(at, bit int, op *kv.Op) {
	c.at, c.bit = append(c.at, at), append(c.bit, bit)
	c.Call.Ops, c.Call.Results = append(c.Call.Ops, *op), append(c.Call.Results, kv.Result{})
}

// Free keeps a call for reuse. One that was left behind with a store must not be freed.
func (c *MemberCall) Free() {
	clear(c.Call.Ops)
	clear(c.Call.Results)
	*c = MemberCall{at: c.at[:0], bit: c.bit[:0], Call: peer.Call{Ops: c.Call.Ops[:0], Results: c.Call.Results[:0]}}
	memberCalls.Put(c)
}

// newRound prepares a round. Replicas that are known to hold an operation's
// entry already are counted in by have, unless it is nil.
func (n *Coordinator) newRound(s *topology.State, ops []kv.Op, to []topology.ReplicaPlan, have []quorum.Mask) *round {
	r := &round{node: n, s: s, ops: ops, to: to, votes: make([]vote, len(ops)), decided: make(chan struct{}), ended: make(chan struct{})}
	r.open, r.contested = len(ops), make(chan struct{}, 1)
	for i := range r.votes {
		if have != nil {
			r.votes[i].yes = have[i]
		}
		r.settle(i)
	}
	if len(ops) == 0 {
		close(r.decided)
	}
	return r
}

// run performs the round. It returns when all is decided, or when ctx ends.
func (r *round) run(ctx context.Context) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(r.node.Self.Timeout)
	}
	r.node.Self.Background.Add(1) // the calls continue when nobody waits any more
	r.running.Store(1)
	if r.answered == nil { // otherwise the full stores decide the order
		r.held = newHoldBack(r.ops, r.to)
	}
	r.send(ctx, r.calls(), deadline)
	if r.answered != nil {
		r.sendWithheld(ctx, deadline)
	}
	r.end()
	select {
	case <-r.decided:
	case <-r.contested:
		r.awaitContested(ctx)
	case <-ctx.Done():
	}
}

// send starts calls, and performs this node's own.
func (r *round) send(ctx context.Context, calls []*MemberCall, deadline time.Time) {
	var own *MemberCall
	var out peer.Fanout
	r.running.Add(int32(len(calls)))
	for _, c := range calls {
		c.Call.Lane, c.Call.Ring = peer.ReplicaWrites, r.s.Version()
		if c.member.Storage == r.node.Self.ID {
			own = c
		} else {
			r.start(&out, c, deadline)
		}
	}
	out.Send()
	if r.held != nil {
		r.hereAfterAnother(ctx, own, deadline)
	} else if own != nil {
		r.here(ctx, own, deadline)
	}
}

// end counts one call as ended.
func (r *round) end() {
	if r.running.Add(-1) == 0 {
		close(r.ended)
		r.node.Self.Background.Done()
	}
}

// contestedPatience is how long a silent replica may hold up an operation that a concurrent write has
// cost another vote. A retry can do without that replica.
const contestedPatience = 200 * time.Millisecond

// awaitContested waits until the round is decided, and fails such operations meanwhile.
func (r *round) awaitContested(ctx context.Context) {
	tick := time.NewTicker(contestedPatience / 20)
	defer tick.Stop()
	for {
		select {
		case <-r.decided:
			return
		case <-ctx.Done():
			return
		case now := <-tick.C:
			r.mu.Lock()
			for i := range r.votes {
				if v := &r.votes[i]; !v.over && (v.newer || v.barred) && r.to[i].Write.Lost(v.no|r.silent(i, now)&^v.yes) {
					r.decide(v)
				}
			}
			r.mu.Unlock()
		}
	}
}

// silent returns the replicas of an operation that have not responded for contestedPatience.
func (r *round) silent(at int, now time.Time) (silent quorum.Mask) {
	for bit, m := range r.to[at].Members {
		if client, err := r.node.Self.Peers.To(m); err == nil && client.Silent(now) > contestedPatience {
			silent = silent.With(bit)
		}
	}
	return silent
}

// roomEvery is how often a call is tried again that found no room on its way.
const roomEvery = 5 * time.Millisecond

// start adds a peer's call to out. If that peer's queue is full, it retries until the round is decided.
func (r *round) start(out *peer.Fanout, c *MemberCall, deadline time.Time) {
	done := func(err error) {
		r.took(c, err)
		r.end()
	}
	client, err := r.node.Self.Peers.To(c.member)
	if err == nil {
		err = out.Add(client, &c.Call, deadline, done)
	}
	switch {
	case err == nil:
	case errors.Is(err, peer.ErrOverloaded) && time.Until(deadline) > roomEvery:
		r.node.Self.Background.Go(func() {
			select {
			case <-time.After(roomEvery):
				var again peer.Fanout
				r.start(&again, c, deadline)
				again.Send()
			case <-r.decided:
				done(err)
			}
		})
	default:
		done(err)
	}
}

// calls divides the operations among their replicas, but for those who hold
// what they would be given.
func (r *round) calls() []*MemberCall {
	calls := make([]*MemberCall, 0, r.s.Ring.Copies())
	for i := range r.ops {
		r.addCalls(&calls, i, ^(r.votes[i].yes | r.votes[i].withheld))
	}
	return calls
}

// addCalls adds an operation to the calls of some of its replicas.
func (r *round) addCalls(calls *[]*MemberCall, at int, replicas quorum.Mask) {
	for bit, m := range r.to[at].Members {
		if replicas.Has(bit) {
			callOf(calls, m).add(at, bit, &r.ops[at])
		}
	}
}

// took counts what came of a call, and frees it; err is why it got no results.
func (r *round) took(c *MemberCall, err error) {
	defer c.Free()
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, at := range c.at {
		result := &c.Call.Results[i]
		if err != nil {
			*result = kv.Result{Err: err}
		}
		r.count(at, c.bit[i], c.member, result)
	}
	if r.answered != nil {
		sleep.Wake(r.answered)
	}
	if r.held != nil && r.held.isOver(r) {
		sleep.Wake(r.held.released)
	}
}

// awaitStragglers waits a moment for the replicas that have not answered.
func (r *round) awaitStragglers(ctx context.Context) {
	if r.silent(0, time.Now()) != 0 { // it would be in vain
		return
	}
	moment := time.NewTimer(replica.Patience)
	defer moment.Stop()
	select {
	case <-r.ended:
	case <-moment.C:
	case <-ctx.Done():
	}
}

// said returns what the replicas have said so far to an operation.
func (r *round) said(at int) vote {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.votes[at]
	v.answers = slices.Clone(v.answers) // who counts them changes them, and more may come
	r.node.outrank(r.ops[at].Key, v.answers)
	return v
}

// here has this node perform its call, and ends it. What follows is easier
// where this node holds what was acknowledged, so that is waited for, but no more than
// a moment longer than the others need.
func (r *round) here(ctx context.Context, own *MemberCall, deadline time.Time) {
	n := r.node
	if !n.Stall.MayStall {
		n.Replica.Serve(ctx, &own.Call)
		r.took(own, nil)
		r.end()
		return
	}
	err := n.Stall.Await(ctx, r.decided, func() {
		defer r.end()
		work, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
		defer cancel()
		began := time.Now()
		n.Replica.Serve(work, &own.Call)
		if time.Since(began) > replica.Patience {
			n.OwnCopy.Distrust()
		}
	})
	if err == nil {
		r.took(own, nil)
		return
	}
	n.OwnCopy.Distrust()
	left := MemberCall{member: own.member, at: slices.Clone(own.at), bit: slices.Clone(own.bit)}
	left.Call.Results = make([]kv.Result, len(own.at))
	r.took(&left, fmt.Errorf("%s: %w", n.Self.Name, err))
}
