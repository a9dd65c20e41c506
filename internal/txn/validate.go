package txn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// Steps 2 and 3 of a batch: claiming and validating keys.

// forget drops a key that another writer has changed.
func (b *batch) forget(s *slot) {
	key := string(s.entry.Key)
	if s.fetched == b.e.cache.batch {
		if b.contended == nil {
			b.contended = map[string]bool{}
		}
		b.contended[key] = true
	}
	b.e.forget(s)
}

func (e *executor) forget(s *slot) {
	if e.cache.drop(s); len(e.clients.waiters[string(s.entry.Key)]) > 0 {
		e.clients.ready[string(s.entry.Key)] = true
	}
}

// claim reports whether the executor holds claims on all keys that need one, each stored above the
// version that the attempt gives its key.
func (b *batch) claim(ctx context.Context) (all bool) {
	e := b.e
	var slots []*slot
	var ops []kv.Op
	for _, s := range b.keys {
		switch contended := b.contended[string(s.entry.Key)]; {
		case !s.held() && (s.next != nil || s.wantClaim || contended):
			slots, ops = append(slots, s), append(ops, b.claimOp(s, contended))
		case !s.belowCeiling():
			slots, ops = append(slots, s), append(ops, writeBackOp(s))
		}
	}
	if len(ops) == 0 {
		return true
	}
	e.l.cfg.Step(StepClaim)
	all = true
	for i, r := range e.l.doAll(ctx, ops) {
		s := slots[i]
		if !s.held() {
			// Even a failed precondition may be the answer to a repetition of a claim that has succeeded.
			if e.leftovers.doubt(s.entry.Key, r.Err != nil); r.Err == nil {
				c, _ := claim.Parse(&ops[i].Entry)
				s.claim, s.seq = c.ID, 0
			}
		}
		if r.Err != nil && !errors.Is(r.Err, kv.ErrPrecondition) {
			b.fail(s.entry.Key, fmt.Errorf("claim a key for a transaction: %w", r.Err))
		}
		switch {
		case !s.held(), string(r.Entry.Value) == answerLost:
			b.forget(s)
			all = false
		case r.Err != nil:
			all = false
		default:
			s.renew(r.Entry.Version, b.now)
			all = all && s.belowCeiling()
		}
	}
	return all
}

// claimOp returns the write that claims a key if it is unchanged.
func (b *batch) claimOp(s *slot, contended bool) kv.Op {
	e := b.e
	e.cache.lastClaim++
	c := claim.Claim{ID: claim.ID{Epoch: e.journal.epoch, Number: e.cache.lastClaim}, Contended: contended, Entry: s.entry}
	op := kv.Op{Verb: kv.Put, Entry: c.Stored(), If: &kv.Condition{Matches: true, Match: []kv.Version{s.stored}, Tombstones: true}}
	if !s.stored.Written() {
		op.If.Since = b.now + time.Hour.Milliseconds() // any key without an entry
	}
	op.Version.Time = s.current().Version.Time + 1 // the coordinator must not reuse the time of an older ballot
	return op
}

// confirm validates the attempt. Meanwhile it stores the segments of the pending commit, if any, and
// checks that the origins of the waiters it serves are alive.
func (b *batch) confirm(ctx context.Context, pending *commit) (valid bool, err error) {
	var beside sync.WaitGroup
	var spillErr error
	if pending != nil && len(pending.segments) > 0 {
		beside.Go(func() { spillErr = pending.spill(ctx, b.e.l) })
	}
	remote := b.remoteWaiters()
	alive := make([]bool, len(remote))
	for i, s := range remote {
		beside.Go(func() { alive[i] = b.e.l.push(ctx, s.member, s.id, &reply{token: s.token}) })
	}
	valid, err = b.validate(ctx, pending == nil)
	beside.Wait()
	for i, s := range remote {
		s.unreachable, valid = !alive[i], valid && alive[i]
	}
	if spillErr != nil {
		b.failWriters(spillErr)
	}
	return valid && spillErr == nil, err
}

// remoteWaiters returns the sessions that are about to get an element, and have no frame in progress.
func (b *batch) remoteWaiters() (sessions []*session) {
	for i := range b.outcomes {
		o := &b.outcomes[i]
		if s := o.session; o.wrote && s.exchange == nil && s.member != b.e.l.node.Name() && !slices.Contains(sessions, s) {
			sessions = append(sessions, s)
		}
	}
	return sessions
}

// failWriters fails the requests that needed a commit, and postpones the waiters.
func (b *batch) failWriters(err error) {
	c := &b.e.clients
	for i := range b.outcomes {
		if o := &b.outcomes[i]; o.wrote && o.keys == nil {
			o.err = notApplied(fmt.Errorf("write the transaction journal: %w", err))
		}
	}
	maps.Copy(c.deferred, c.ready)
	clear(c.ready)
	c.recheck = false
}

func (b *batch) validate(ctx context.Context, checkEpoch bool) (valid bool, err error) {
	e, slots := b.e, slices.Clip(b.keys)
	if e.clients.recheck {
		slots = e.appendAwaited(slots)
	}
	ops := make([]kv.Op, len(slots), len(slots)+1)
	for i, s := range slots {
		ops[i] = readOp(s.entry.Key)
		ops[i].Blind = true
	}
	if checkEpoch {
		ops = append(ops, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: headKey}})
	}
	e.l.cfg.Step(StepValidate)
	results := e.l.doAll(ctx, ops)
	if checkEpoch {
		if err := e.journal.verify(&results[len(slots)]); err != nil {
			return false, err
		}
	}
	valid = true
	for i, s := range slots {
		r, used := &results[i], i < len(b.keys)
		c, _ := claim.Parse(&r.Entry)
		switch err := readError(r); {
		case err != nil:
			b.fail(s.entry.Key, err)
		case s.held() && c.ID != s.claim, !s.held() && storedVersion(r) != s.stored:
			b.forget(s)
			used = true
		default:
			continue
		}
		valid = valid && !used
	}
	return valid, nil
}

// appendAwaited appends the keys that have waiters, unless the attempt has used them.
func (e *executor) appendAwaited(slots []*slot) []*slot {
	for key := range e.clients.waiters {
		if s := e.cache.keys[key]; s == nil || !s.held() {
			e.clients.deferred[key] = true
		} else if s.touched != e.cache.attempt {
			slots = append(slots, s)
		}
	}
	return slots
}
