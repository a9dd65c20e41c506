package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// oldRound has operations of one kind, Apply, Promise, Withdraw or Purge, performed by all
// replicas of their keys at once, and counts who did.
//
// It is over for its caller as soon as every operation is decided: a replica
// that is slow holds up nothing that does not need it. What such a one answers
// later is still listened to, for the hints.
type oldRound struct {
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

// newOldRound prepares a oldRound. Replicas that are known to hold an operation's
// entry already are counted in by have, unless it is nil.
func (n *Coordinator) newOldRound(s *topology.State, ops []kv.Op, to []topology.ReplicaPlan, have []quorum.Mask) *oldRound {
	r := &oldRound{node: n, s: s, ops: ops, to: to, votes: make([]vote, len(ops)), decided: make(chan struct{}), ended: make(chan struct{})}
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

// took counts what came of a call, and frees it; err is why it got no results.
func (r *oldRound) took(c *MemberCall, err error) {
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

// addCalls adds an operation to the calls of some of its replicas.
func (r *oldRound) addCalls(calls *[]*MemberCall, at int, replicas quorum.Mask) {
	for bit, m := range r.to[at].Members {
		if replicas.Has(bit) {
			callOf(calls, m).add(at, bit, &r.ops[at])
		}
	}
}

// vote is what the replicas said to one operation.
type vote struct {
	yes, no quorum.Mask
	never   quorum.Mask // who has certainly not taken an entry, and will not
	full    quorum.Mask // who has refused it for lack of space
	floored quorum.Mask // who has refused an entry because of a promise floor
	durable int
	hinted  int
	newer   bool       // somebody holds a newer version
	evicted bool       // that version is an eviction floor
	barred  bool       // somebody has promised to take nothing so old
	pending bool       // and that is no floor, but a promise for this key or a GC threshold
	met     kv.Version // the newest that was promised or held where a promise was refused
	over    bool
	refused []refusal
	answers []quorum.Answer // of those who did anything but an Apply: what they hold, as far as they say
	faults  []error

	withheld quorum.Mask // who has not been sent the entry yet; see full.go
}

// contended reports whether a concurrent write of the key has made the operation fail.
func (v *vote) contended() bool { return v.over && (v.newer || v.barred) }

// onlyFloors reports whether promise floors have refused an entry, and no newer write is in its way.
func (v *vote) onlyFloors() bool { return v.floored != 0 && !v.pending && !v.newer }

// onlyFull reports whether some replicas are full, and the operation was sent to no other that failed.
func (v *vote) onlyFull() bool {
	return v.full != 0 && !slices.ContainsFunc(v.faults, otherThanFull)
}

// fullError returns the error of the first replica that was full. There must be one.
func (v *vote) fullError() error {
	return v.faults[slices.IndexFunc(v.faults, func(err error) bool { return errors.Is(err, kv.ErrFull) })]
}

// refusal is a replica whose store has not taken an entry, and why.
type refusal struct {
	member *ring.Member
	err    error
}

// count counts what one replica said to one operation. mu is held.
func (r *oldRound) count(at, bit int, m *ring.Member, result *kv.Result) {
	op, v := &r.ops[at], &r.votes[at]
	switch {
	case result.Err == nil && op.Verb != kv.Apply:
		v.yes = v.yes.With(bit)
		v.answers = append(v.answers, replica.AnswerOf(bit, result, false))
	case result.Err == nil && result.Entry.Version == op.Version:
		v.yes = v.yes.With(bit)
		v.durable += result.Receipt.Durable
	case result.Err == nil:
		v.no = v.no.With(bit)
		if result.Existed {
			v.never = v.never.With(bit)
		}
		v.newer, v.evicted = true, v.evicted || evict.IsFloor(result.Entry.Version)
		v.faults = append(v.faults, fmt.Errorf("%s holds a newer version", m.Name))
	default:
		v.no = v.no.With(bit)
		if errors.Is(result.Err, kv.ErrConflict) || errors.Is(result.Err, peer.ErrStale) || errors.Is(result.Err, peer.ErrNotSent) {
			v.never = v.never.With(bit)
		}
		v.faults = append(v.faults, result.Err)
		switch {
		case errors.Is(result.Err, kv.ErrFull):
			v.full = v.full.With(bit)
			r.node.Space.NoteRefusal(m.Storage)
		case errors.Is(result.Err, peer.ErrStale):
			r.stale = m.Name
		case op.Verb == kv.Apply && replica.RefusedByFloor(result):
			v.barred, v.floored = true, v.floored.With(bit)
			if !opkind.IsRepair(op) && m.Storage != r.node.Self.ID {
				v.refused = append(v.refused, refusal{m, result.Err})
			}
		case errors.Is(result.Err, kv.ErrConflict):
			v.barred, v.pending = true, true
			if v.met.Compare(result.Entry.Version) < 0 {
				v.met = result.Entry.Version
			}
		}
		if op.Verb == kv.Apply && missed(result.Err) && m.Storage != r.node.Self.ID {
			v.hinted++
			r.hint(m, &op.Entry)
		}
		if op.Verb == kv.Apply && replica.Refuses(result.Err) {
			v.refused = append(v.refused, refusal{m, result.Err})
		}
	}
	if v.yes != 0 && len(v.refused) > 0 {
		r.remind(op, v)
	}
	if r.settle(at); !v.over && (v.newer || v.barred) && len(r.contested) == 0 {
		r.contested <- struct{}{}
	}
}

// remind keeps in mind that replicas have refused what others have taken. mu is held.
func (r *oldRound) remind(op *kv.Op, v *vote) {
	for _, f := range v.refused {
		if f.member.Storage == r.node.Self.ID {
			r.node.Replica.Lacks.Note(f.err)
			continue
		}
		v.hinted++
		r.hint(f.member, &op.Entry)
	}
	v.refused = nil
}

// missed reports whether a replica that failed so is to be told later. A damaged one copies the whole partition.
func missed(err error) bool {
	if errors.Is(err, damage.ErrPartition) {
		return false
	}
	return errors.Is(err, peer.ErrUnavailable) || errors.Is(err, peer.ErrOverloaded) || errors.Is(err, peer.ErrClock) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// settle decides an operation as soon as more votes cannot change what becomes
// of it. Where all have been full so far, the others are waited for: that nobody
// has taken it is for all to say. mu is held.
func (r *oldRound) settle(at int) {
	v, to := &r.votes[at], &r.to[at]
	full := v.yes == 0 && v.no.Count() < len(to.Members) && v.onlyFull()
	if v.over || !to.Write.Reached(v.yes) && (full || !to.Write.Lost(v.no)) {
		return
	}
	r.decide(v)
}

// decide ends the wait for an operation. mu is held.
func (r *oldRound) decide(v *vote) {
	v.over = true
	if r.open--; r.open == 0 {
		close(r.decided)
	}
}

// outcome returns nil where enough replicas did an operation, and says who did.
// Otherwise some may have done it, and the error is peer.ErrStale where it may
// be tried again under a newer ring, kv.ErrFull where a quorum is up and nobody had room,
// or peer.ErrUnavailable; with it ctx's error where that is why.
func (r *oldRound) outcome(ctx context.Context, at int) (kv.Receipt, error) {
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
		return receipt, &member.Refused{By: r.stale, Err: fmt.Errorf("%s knows a newer ring than %d: %w", r.stale, r.s.Version(), peer.ErrStale)}
	case v.no.Count() == len(to.Members) && all(v.faults, kv.ErrTooLarge):
		return receipt, v.faults[0]
	case v.no.Count() == len(to.Members) && v.onlyFull() && !to.Write.Lost(v.no&^v.full):
		return receipt, v.fullError()
	case !v.over && ctx.Err() != nil:
		return receipt, fmt.Errorf("%d of %d replicas hold %q, %d are needed: %w",
			receipt.Answered, to.N, r.ops[at].Key, newest.Need, ctx.Err())
	}
	return receipt, &quorumError{receipt: receipt, key: bytes.Clone(r.ops[at].Key), faults: v.faults}
}

// release returns the calls for the withheld entries that may now succeed, and fails those that every
// replica of the first stage has refused. It reports whether any entry remains withheld.
func (r *oldRound) release() (calls []*MemberCall, waiting bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.votes {
		v, members := &r.votes[i], r.to[i].Members
		if v.withheld == 0 {
			continue
		}
		unstored := v.yes == 0 && !slices.ContainsFunc(v.faults, otherThanFull)
		if unstored && (v.no|v.withheld).Count() < len(members) {
			waiting = true
			continue
		}
		if unstored && v.full != 0 {
			v.no |= v.withheld
			v.full |= v.withheld
			r.settle(i)
		} else {
			r.addCalls(&calls, i, v.withheld)
		}
		v.withheld = 0
	}
	return calls, waiting
}

// otherThanFull reports whether a replica has failed neither for lack of space nor before it got the call.
func otherThanFull(err error) bool {
	return !errors.Is(err, kv.ErrFull) && !errors.Is(err, peer.ErrNotSent)
}

// holdBack is the state of a oldRound that delays this node's own call by rule 1. The oldRound's mu guards it.
type holdBack struct {
	op       int           // the index of the large entry
	released chan struct{} // capacity 1
	// hints wait for the own call, because hinted handoff sends what this node's store holds.
	hints []delayedHint
}

type delayedHint struct {
	member *ring.Member
	entry  *kv.Entry
}

// isOver reports whether the votes so far leave no reason to delay the own call.
func (h *holdBack) isOver(r *oldRound) bool {
	v := &r.votes[h.op]
	othersFailed := v.no.Count() >= len(r.to[h.op].Members)-1
	return v.yes != 0 || v.over || v.newer || v.barred || othersFailed
}

// hint records that a replica has missed an entry. mu is held.
func (r *oldRound) hint(m *ring.Member, e *kv.Entry) {
	if r.held != nil {
		r.held.hints = append(r.held.hints, delayedHint{m, e})
		return
	}
	r.node.Upkeep.Hint(m, r.s.Ring.Partition(e.Key), e)
}
