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
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	// contestedPatience is how long a silent replica may hold up an operation that another replica has
	// rejected because of a concurrent write. A retry can do without the silent replica.
	contestedPatience = 200 * time.Millisecond
	// queueRetryPause is the pause before a call is offered again to a peer whose queue is full.
	queueRetryPause = 5 * time.Millisecond
)

// round sends operations of one verb (Apply, Promise, Withdraw or Purge) to the replicas of their keys, and
// waits for the answers. Each operation has a tally, which says what they mean.
//
// The caller continues as soon as every operation is decided, so a slow replica delays only the operations
// that need it. Later answers are still counted, because they may make hints due.
type round struct {
	c     *Coordinator
	s     *topology.State
	ops   []kv.Op                // Nobody may change their bytes.
	plans []topology.ReplicaPlan // There is one for each operation.
	order sendOrder
	// isDirect says that the plans may require their keys' owners; see direct_claims.go.
	isDirect bool
	// abandoning ticks once the round may have to abandon operations. Only the sender's goroutine uses it.
	abandoning *time.Ticker

	running   atomic.Int32  // It counts the calls in flight, plus one until all have been started.
	decided   chan struct{} // It is closed when all operations are decided.
	ended     chan struct{} // It is closed when all calls have ended.
	contested chan struct{} // It is signalled when an undecided operation is contested.
	progress  chan struct{} // It is signalled when the order's next stage may be due. It is nil for allAtOnce.

	mu      sync.Mutex // It guards the fields below.
	tallies []tally    // There is one for each operation.
	open    int        // It counts the undecided operations.
	staleAt string     // It names a node that knows a newer ring than s, or is "".
	delay   *ownDelay  // It is nil unless the order delays this node's own call.
}

// newRound prepares a round. holders is the replicas that already hold the entry, and is only for a
// single operation.
func (c *Coordinator) newRound(s *topology.State, ops []kv.Op, plans []topology.ReplicaPlan, holders quorum.Mask) *round {
	r := &round{
		c:         c,
		s:         s,
		ops:       ops,
		plans:     plans,
		decided:   make(chan struct{}),
		ended:     make(chan struct{}),
		contested: make(chan struct{}, 1),
		tallies:   make([]tally, len(ops)),
	}
	for i := range r.tallies {
		t := &r.tallies[i]
		t.init(&ops[i], &plans[i], holders)
		if !t.decided {
			r.open++
		}
	}
	if r.open == 0 {
		close(r.decided)
	}
	return r
}

// run sends the operations, and returns when all are decided or ctx is done.
func (r *round) run(ctx context.Context, novelty novelty) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(r.c.Self.Timeout)
	}
	r.chooseOrder(novelty)
	r.c.Self.Background.Add(1) // The calls may outlive the caller.
	r.running.Store(1)
	switch r.order {
	case allAtOnce:
		r.send(ctx, r.firstCalls(), deadline)
	case fullStoresFirst:
		r.sendFullStoresFirst(ctx, deadline)
	case ownReplicaLast:
		r.sendOwnReplicaLast(ctx, deadline)
	case offersFirst:
		r.sendOffersFirst(ctx, deadline)
	}
	r.endCall()
	for isOpen := true; isOpen; {
		isOpen = r.awaitProgress(ctx, nil)
	}
	if r.abandoning != nil {
		r.abandoning.Stop()
	}
}

// firstCalls returns a call for each replica that is pending for some operation, before any is sent.
func (r *round) firstCalls() []*MemberCall {
	calls := make([]*MemberCall, 0, r.s.Ring.Copies())
	for i := range r.ops {
		r.addCalls(&calls, i, r.tallies[i].in(pending))
	}
	return calls
}

// addCalls adds an operation to the calls of some of its replicas.
func (r *round) addCalls(calls *[]*MemberCall, op int, replicas quorum.Mask) {
	for at, m := range r.plans[op].Members {
		if replicas.Has(at) {
			callOf(calls, m).add(op, at, &r.ops[op])
		}
	}
}

// send starts the calls to other nodes, and then runs the call of this node's replica.
func (r *round) send(ctx context.Context, calls []*MemberCall, deadline time.Time) {
	if own := r.sendToPeers(calls, deadline); own != nil {
		r.runOwn(ctx, own, deadline)
	}
}

// sendToPeers starts the calls to other nodes. It returns the call of this node's replica, if there is
// one, which the caller must pass to runOwn.
func (r *round) sendToPeers(calls []*MemberCall, deadline time.Time) (own *MemberCall) {
	var out peer.Fanout
	r.running.Add(int32(len(calls)))
	for _, mc := range calls {
		mc.Call.Lane = peer.ReplicaWrites
		mc.Call.Ring = r.s.Version()
		if mc.member.Storage == r.c.Self.ID {
			own = mc
		} else {
			r.enqueue(&out, mc, deadline)
		}
	}
	out.Send()
	return own
}

// enqueue adds a peer's call to out. If that peer's queue is full, it retries until the round is decided.
func (r *round) enqueue(out *peer.Fanout, mc *MemberCall, deadline time.Time) {
	done := func(err error) {
		r.receive(mc, err)
		r.endCall()
	}
	client, err := r.c.Self.Peers.To(mc.member)
	if err == nil {
		err = out.Add(client, &mc.Call, deadline, done)
	}
	if err == nil {
		return
	}
	if !errors.Is(err, peer.ErrOverloaded) || time.Until(deadline) <= queueRetryPause {
		done(err)
		return
	}
	r.c.Self.Background.Go(func() {
		select {
		case <-time.After(queueRetryPause):
			var again peer.Fanout
			r.enqueue(&again, mc, deadline)
			again.Send()
		case <-r.decided:
			done(err)
		}
	})
}

// runOwn runs the call of this node's replica. Later operations are cheaper if this node holds what it has
// acknowledged, so runOwn waits for a slow store, but only a moment longer than the other replicas need.
func (r *round) runOwn(ctx context.Context, own *MemberCall, deadline time.Time) {
	c := r.c
	if !c.Stall.MayStall {
		c.Replica.Serve(ctx, &own.Call)
		r.receive(own, nil)
		r.endCall()
		return
	}
	err := c.Stall.Await(ctx, r.decided, func() {
		defer r.endCall()
		work, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
		defer cancel()
		began := time.Now()
		c.Replica.Serve(work, &own.Call)
		if time.Since(began) > replica.Patience {
			c.OwnCopy.Distrust()
		}
	})
	if err == nil {
		r.receive(own, nil)
		return
	}
	c.OwnCopy.Distrust()
	// The store is still using the call, so a copy takes the error.
	failed := MemberCall{member: own.member, indexes: slices.Clone(own.indexes), replicas: slices.Clone(own.replicas)}
	failed.Call.Results = make([]kv.Result, len(own.indexes))
	r.receive(&failed, fmt.Errorf("%s: %w", c.Self.Name, err))
}

// endCall counts one call as ended.
func (r *round) endCall() {
	if r.running.Add(-1) == 0 {
		close(r.ended)
		r.c.Self.Background.Done()
	}
}

// receive counts the results of a call, and frees it. err, unless it is nil, replaces all results.
func (r *round) receive(mc *MemberCall, err error) {
	defer mc.Free()
	if err != nil {
		kv.FailAll(mc.Call.Results, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, op := range mc.indexes {
		r.count(&r.tallies[op], mc.replicas[i], &mc.Call.Results[i])
	}
	if r.nextStageMayBeDue() {
		sleep.Wake(r.progress)
	}
}

// count passes one replica's answer to a tally, and acts on the result. The caller holds mu.
func (r *round) count(t *tally, at int, result *kv.Result) {
	wasDecided := t.decided
	verdict, hints := t.count(at, result)
	switch t.states[at] {
	case full:
		r.c.Space.NoteRefusal(t.plan.Members[at].Storage)
	case stale:
		r.staleAt = t.plan.Members[at].Name
	}
	if hints != 0 {
		r.recordHints(t, hints)
	}
	if wasDecided {
		return
	}
	switch {
	case verdict != undecided:
		r.noteDecided()
	case t.contested():
		sleep.Wake(r.contested)
	}
}

// noteDecided counts one more operation as decided. The caller holds mu.
func (r *round) noteDecided() {
	r.open--
	if r.open == 0 {
		close(r.decided)
	}
}

// recordHints records that some replicas have missed an operation's entry. The caller holds mu.
func (r *round) recordHints(t *tally, replicas quorum.Mask) {
	for _, f := range t.faults {
		if !replicas.Has(f.replica) {
			continue
		}
		if f.replica == t.plan.Self {
			r.c.Replica.Lacks.Note(f.err)
		} else {
			r.hint(hint{t.plan.Members[f.replica], &t.op.Entry})
		}
	}
}

// hint says that another node has missed an entry.
type hint struct {
	member *ring.Member
	entry  *kv.Entry
}

// hint stores a hint, or keeps it until this node's own call has run. The caller holds mu.
func (r *round) hint(h hint) {
	if r.delay != nil && !r.delay.over {
		r.delay.hints = append(r.delay.hints, h)
		return
	}
	r.c.Upkeep.Hint(h.member, r.s.Ring.Partition(h.entry.Key), h.entry)
}

// awaitProgress waits until an operation may have advanced. It returns false instead if the round is decided, or if ctx or
// timeout, which may be nil, ends the wait. Meanwhile it abandons the contested operations that would need a silent or slow
// replica.
func (r *round) awaitProgress(ctx context.Context, timeout <-chan time.Time) bool {
	var tick <-chan time.Time
	if r.abandoning != nil {
		tick = r.abandoning.C
	}
	select {
	case <-r.progress:
		return true
	case <-r.contested:
		if r.abandoning == nil {
			r.abandoning = time.NewTicker(contestedPatience / 20)
		}
		return true
	case now := <-tick:
		r.abandonContested(now)
		return true
	case <-r.decided:
		return false
	case <-timeout:
		return false
	case <-ctx.Done():
		return false
	}
}

func (r *round) abandonContested(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.tallies {
		t := &r.tallies[i]
		if t.decided || !t.contested() {
			continue
		}
		t.abandon(r.silent(i, now) | r.c.slowReplicas(t.plan))
		if t.decided {
			r.noteDecided()
		}
	}
}

// silent returns the replicas of an operation that have not responded for contestedPatience.
func (r *round) silent(op int, now time.Time) (silent quorum.Mask) {
	for at, m := range r.plans[op].Members {
		if r.c.isSilent(m, now) {
			silent = silent.With(at)
		}
	}
	return silent
}

// isSilent reports whether a peer has not responded for contestedPatience.
func (c *Coordinator) isSilent(m *ring.Member, now time.Time) bool {
	client, err := c.Self.Peers.To(m)
	return err == nil && client.Silent(now) > contestedPatience
}

// awaitStragglers waits a moment for the replicas that have not answered, unless one of them is silent.
func (r *round) awaitStragglers(ctx context.Context) {
	if r.silent(0, time.Now()) != 0 {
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

// snapshot returns a copy of an operation's tally, which later answers do not change.
func (r *round) snapshot(op int) tally {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.tallies[op]
	t.answers = slices.Clone(t.answers)
	r.c.discardObsolete(t.op.Key, t.answers)
	return t
}

// outcome returns an operation's receipt, and an error unless it has succeeded. After kv.ErrFull or
// kv.ErrTooLarge, no replica has performed it. Some may have after the other errors: peer.ErrStale if the
// round should be repeated under a newer ring, ctx's error, and peer.ErrUnavailable.
func (r *round) outcome(ctx context.Context, op int) (kv.Receipt, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := &r.tallies[op]
	receipt := t.receipt(r.s.Version())
	switch verdict := t.verdict(); {
	case verdict == succeeded:
		return receipt, nil
	case r.staleAt != "":
		err := fmt.Errorf("%s knows a newer ring than %d: %w", r.staleAt, r.s.Version(), peer.ErrStale)
		return receipt, &member.Refused{By: r.staleAt, Err: err}
	case verdict == undecided && ctx.Err() != nil:
		return receipt, fmt.Errorf("%d of %d replicas hold %q, %d are needed: %w",
			receipt.Answered, receipt.N, t.op.Key, receipt.Need, ctx.Err())
	}
	return receipt, t.err()
}

// slowReplicas returns the replicas that are much slower than their peers.
func (c *Coordinator) slowReplicas(plan *topology.ReplicaPlan) (slow quorum.Mask) {
	for at, m := range plan.Members {
		if c.Self.Slow(m) {
			slow = slow.With(at)
		}
	}
	return slow
}
