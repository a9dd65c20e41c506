package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/ring"
)

// vote is what the replicas said to one operation.
type vote struct {
	yes, no quorum.Mask
	never   quorum.Mask // who has certainly not taken an entry, and will not
	durable int
	hinted  int
	newer   bool       // somebody holds a newer version
	evicted bool       // that version is an eviction floor
	barred  bool       // somebody has promised to take nothing so old
	met     kv.Version // the newest that was promised or held where a promise was refused
	over    bool
	refused []refusal
	answers []quorum.Answer // of those who did anything but an Apply: what they hold, as far as they say
	faults  []error
}

// contended reports whether a concurrent write of the key has made the operation fail.
func (v *vote) contended() bool { return v.over && (v.newer || v.barred) }

// refusal is a replica whose store has not taken an entry, and why.
type refusal struct {
	member *ring.Member
	err    error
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
		v.newer, v.evicted = true, v.evicted || evict.IsFloor(result.Entry.Version)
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
	if r.settle(at); !v.over && (v.newer || v.barred) && len(r.contested) == 0 {
		r.contested <- struct{}{}
	}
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
	r.decide(v)
}

// decide ends the wait for an operation. mu is held.
func (r *round) decide(v *vote) {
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
