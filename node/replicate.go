package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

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
	node *Node
	s    *topology.State
	ops  []kv.Op                // whose bytes nobody changes
	to   []topology.ReplicaPlan // by operation

	mu      sync.Mutex // guards what follows
	votes   []vote     // by operation
	open    int        // operations that are not decided
	decided chan struct{}
	ended   chan struct{} // closed when nothing of it is on its way any more
	stale   string        // a node that knows a newer ring than s; "" for none
}

// vote is what the replicas said to one operation.
type vote struct {
	yes, no quorum.Mask
	never   quorum.Mask // who has certainly not taken an entry, and will not
	durable int
	hinted  int
	newer   bool       // somebody holds a newer version
	barred  bool       // somebody has promised to take nothing so old
	met     kv.Version // the newest that was promised or held where a promise was refused
	over    bool
	refused []refusal
	answers []quorum.Answer // of those who did anything but an Apply: what they hold, as far as they say
	faults  []error
}

// refusal is a replica whose store has not taken an entry, and why.
type refusal struct {
	member *ring.Member
	err    error
}

// replicaCall is the part of a round, or of a read of many keys, that one replica performs.
type replicaCall struct {
	member *ring.Member
	at     []int // operations
	bit    []int // of each, the replica's place in its plan
	call   peer.Call
}

var replicaCalls = sync.Pool{New: func() any { return new(replicaCall) }}

// callOf returns the call of a member, which it adds to calls if there is none.
func callOf(calls *[]*replicaCall, m *ring.Member) *replicaCall {
	for _, c := range *calls {
		if c.member.Storage == m.Storage {
			return c
		}
	}
	c := replicaCalls.Get().(*replicaCall)
	c.member, *calls = m, append(*calls, c)
	return c
}

// add adds an operation, and room for its result.
func (c *replicaCall) add(at, bit int, op *kv.Op) {
	c.at, c.bit = append(c.at, at), append(c.bit, bit)
	c.call.Ops, c.call.Results = append(c.call.Ops, *op), append(c.call.Results, kv.Result{})
}

// free keeps a call for reuse. One that was left behind with a store must not be freed.
func (c *replicaCall) free() {
	clear(c.call.Ops)
	clear(c.call.Results)
	*c = replicaCall{at: c.at[:0], bit: c.bit[:0], call: peer.Call{Ops: c.call.Ops[:0], Results: c.call.Results[:0]}}
	replicaCalls.Put(c)
}

// newRound prepares a round. Replicas that are known to hold an operation's
// entry already are counted in by have, unless it is nil.
func (n *Node) newRound(s *topology.State, ops []kv.Op, to []topology.ReplicaPlan, have []quorum.Mask) *round {
	r := &round{node: n, s: s, ops: ops, to: to, votes: make([]vote, len(ops)), decided: make(chan struct{}), ended: make(chan struct{})}
	r.open = len(ops)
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
	calls := r.calls()
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(r.node.cfg.Timeout)
	}
	work, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	var own *replicaCall
	var left atomic.Int32 // calls that others perform, and that of this node
	left.Store(1)
	end := func() {
		if left.Add(-1) == 0 {
			cancel()
			close(r.ended)
		}
	}
	for _, c := range calls {
		if c.member.Storage == r.node.id {
			own = c
			continue
		}
		client, err := r.node.peers.To(c.member)
		if err != nil {
			r.took(c, err)
			continue
		}
		left.Add(1)
		r.node.background.Go(func() { // also when nobody waits any more
			defer end()
			r.took(c, r.give(work, client, c))
		})
	}
	if own != nil {
		left.Add(1)
		r.here(ctx, work, own, end)
	}
	end()
	select {
	case <-r.decided:
	case <-ctx.Done():
	}
}

// roomEvery is how often a call is tried again that found no room on its way.
const roomEvery = 5 * time.Millisecond

// give has a replica perform a call. Where too much waits for that one already,
// it is tried again for as long as somebody waits for the call.
func (r *round) give(ctx context.Context, client *peer.Client, c *replicaCall) error {
	for {
		err := client.Do(ctx, &c.call)
		if !errors.Is(err, peer.ErrOverloaded) || !errors.Is(err, peer.ErrNotSent) {
			return err
		}
		timer := time.NewTimer(roomEvery)
		select {
		case <-timer.C:
			continue
		case <-r.decided:
		case <-ctx.Done():
		}
		timer.Stop()
		return err
	}
}

// calls divides the operations among their replicas, but for those who hold
// what they would be given.
func (r *round) calls() []*replicaCall {
	calls := make([]*replicaCall, 0, r.s.Ring.Copies())
	for i := range r.ops {
		for bit, m := range r.to[i].Members {
			if !r.votes[i].yes.Has(bit) {
				callOf(&calls, m).add(i, bit, &r.ops[i])
			}
		}
	}
	for _, c := range calls {
		c.call.Lane, c.call.Ring = peer.ReplicaWrites, r.s.Version()
	}
	return calls
}

// took counts what came of a call, and frees it; err is why it got no results.
func (r *round) took(c *replicaCall, err error) {
	defer c.free()
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, at := range c.at {
		result := &c.call.Results[i]
		if err != nil {
			*result = kv.Result{Err: err}
		}
		r.count(at, c.bit[i], c.member, result)
	}
}

// count counts what one replica said to one operation. mu is held.
func (r *round) count(at, bit int, m *ring.Member, result *kv.Result) {
	op, v := &r.ops[at], &r.votes[at]
	switch {
	case result.Err == nil && op.Verb != kv.Apply:
		v.yes = v.yes.With(bit)
		v.answers = append(v.answers, quorum.Answer{Replica: bit, Entry: result.Entry})
	case result.Err == nil && result.Entry.Version == op.Version:
		v.yes = v.yes.With(bit)
		v.durable += result.Receipt.Durable
	case result.Err == nil:
		v.no = v.no.With(bit)
		if result.Existed {
			v.never = v.never.With(bit)
		}
		v.newer = true
		v.faults = append(v.faults, fmt.Errorf("%s holds a newer version", m.Name))
	default:
		v.no = v.no.With(bit)
		if errors.Is(result.Err, kv.ErrConflict) || errors.Is(result.Err, peer.ErrStale) || errors.Is(result.Err, peer.ErrNotSent) {
			v.never = v.never.With(bit)
		}
		v.faults = append(v.faults, result.Err)
		switch {
		case errors.Is(result.Err, peer.ErrStale):
			r.stale = m.Name
		case errors.Is(result.Err, kv.ErrConflict):
			v.barred = true
			if v.met.Compare(result.Entry.Version) < 0 {
				v.met = result.Entry.Version
			}
		}
		if op.Verb == kv.Apply && missed(result.Err) && m.Storage != r.node.id {
			v.hinted++
			r.node.upkeep.Hint(m, r.s.Ring.Partition(op.Key), &op.Entry)
		}
		if op.Verb == kv.Apply && replica.Refuses(result.Err) {
			v.refused = append(v.refused, refusal{m, result.Err})
		}
	}
	if v.yes != 0 && len(v.refused) > 0 {
		r.remind(op, v)
	}
	r.settle(at)
}

// remind keeps in mind that replicas have refused what others have taken. mu is held.
func (r *round) remind(op *kv.Op, v *vote) {
	for _, f := range v.refused {
		if f.member.Storage == r.node.id {
			r.node.replica.Lacks.Note(f.err)
			continue
		}
		v.hinted++
		r.node.upkeep.Hint(f.member, r.s.Ring.Partition(op.Key), &op.Entry)
	}
	v.refused = nil
}

// missed reports whether a replica that failed so is to be told later.
func missed(err error) bool {
	return errors.Is(err, peer.ErrUnavailable) || errors.Is(err, peer.ErrOverloaded) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// settle decides an operation as soon as more votes cannot change what becomes
// of it. Where all have been full so far, the others are waited for: that nobody
// has taken it is for all to say. mu is held.
func (r *round) settle(at int) {
	v, to := &r.votes[at], &r.to[at]
	full := v.yes == 0 && v.no.Count() < len(to.Members) && all(v.faults, kv.ErrFull)
	if v.over || !to.Write.Reached(v.yes) && (full || !to.Write.Lost(v.no)) {
		return
	}
	v.over = true
	if r.open--; r.open == 0 {
		close(r.decided)
	}
}

// outcome returns nil where enough replicas did an operation, and says who did.
// Otherwise some may have done it, and the error is peer.ErrStale where it may
// be tried again under a newer ring, kv.ErrFull where nobody had room, or
// peer.ErrUnavailable; with it ctx's error where that is why.
func (r *round) outcome(ctx context.Context, at int) (kv.Receipt, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	v, to := &r.votes[at], &r.to[at]
	newest := to.Write[len(to.Write)-1]
	receipt := kv.Receipt{
		N: to.N, Need: newest.Need, Ring: r.s.Version(),
		Answered: (v.yes & newest.Of).Count(), Durable: v.durable, Hinted: v.hinted,
	}
	switch {
	case to.Write.Reached(v.yes):
		return receipt, nil
	case r.stale != "":
		return receipt, &refused{r.stale, fmt.Errorf("%s knows a newer ring than %d: %w", r.stale, r.s.Version(), peer.ErrStale)}
	case v.no.Count() == len(to.Members) && (all(v.faults, kv.ErrFull) || all(v.faults, kv.ErrTooLarge)):
		return receipt, v.faults[0]
	case !v.over && ctx.Err() != nil:
		return receipt, fmt.Errorf("%d of %d replicas hold %q, %d are needed: %w",
			receipt.Answered, to.N, r.ops[at].Key, newest.Need, ctx.Err())
	}
	return receipt, &tooFew{receipt: receipt, key: bytes.Clone(r.ops[at].Key), faults: v.faults}
}

// untaken reports whether it is certain that nobody has taken the entry of a round of one Apply.
// It waits a moment for those who have not answered.
func (r *round) untaken(ctx context.Context) bool {
	moment := time.NewTimer(replica.Patience)
	defer moment.Stop()
	select {
	case <-r.ended:
	case <-moment.C:
	case <-ctx.Done():
	}
	return r.said().never.Count() == len(r.to[0].Members)
}

// all reports whether there are faults, and all of them are one.
func all(faults []error, is error) bool {
	for _, err := range faults {
		if !errors.Is(err, is) {
			return false
		}
	}
	return len(faults) > 0
}

// tooFew says that too few replicas did what was asked. It is
// peer.ErrUnavailable and nothing else: what single replicas said must not be
// taken for the answer.
type tooFew struct {
	receipt kv.Receipt
	key     []byte
	faults  []error
}

// Error names each replica's fault.
func (e *tooFew) Error() string {
	why := make([]string, len(e.faults))
	for i, err := range e.faults {
		why[i] = err.Error()
	}
	return fmt.Sprintf("%d of %d replicas answered for %q, %d are needed: %s",
		e.receipt.Answered, e.receipt.N, e.key, e.receipt.Need, strings.Join(why, "; "))
}

// Unwrap returns peer.ErrUnavailable.
func (e *tooFew) Unwrap() error { return peer.ErrUnavailable }

// said returns what the replicas have said so far in a round of one operation.
func (r *round) said() vote {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.votes[0]
	v.answers = slices.Clone(v.answers) // who counts them changes them, and more may come
	return v
}

// here has this node perform its call, and calls end after it. What follows is easier
// where this node holds what was acknowledged, so that is waited for, but no more than
// a moment longer than the others need.
func (r *round) here(ctx, work context.Context, own *replicaCall, end func()) {
	n := r.node
	if !n.stall.MayStall {
		n.replica.Serve(ctx, &own.call)
		r.took(own, nil)
		end()
		return
	}
	err := n.stall.Await(ctx, r.decided, func() {
		defer end()
		began := time.Now()
		n.replica.Serve(work, &own.call)
		if time.Since(began) > replica.Patience {
			n.maybeStale.raise()
		}
	})
	if err == nil {
		r.took(own, nil)
		return
	}
	n.maybeStale.raise()
	left := replicaCall{member: own.member, at: slices.Clone(own.at), bit: slices.Clone(own.bit)}
	left.call.Results = make([]kv.Result, len(own.at))
	r.took(&left, fmt.Errorf("%s: %w", n.cfg.Name, err))
}
