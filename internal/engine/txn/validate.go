package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// Steps 2 and 3 of a batch: claiming and validating keys.

// forget drops a key that another writer has changed.
func (b *batch) forget(s *slot) {
	if s.fetched == b.cache.batch {
		b.contend(string(s.entry.Key))
	}
	b.e.forget(s)
}

func (b *batch) contend(key string) {
	if b.contended == nil {
		b.contended = map[string]bool{}
	}
	b.contended[key] = true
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
		case contended && s.wantRenewal:
			slots, ops = append(slots, s), append(ops, storeOp(s, true))
		case !s.belowCeiling(), s.wantRenewal && s.held() && b.began-s.renewed > maxClaimAge/2:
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
		case !s.held(), verdictOf(&r) == claimLost:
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
	c := claim.Claim{ID: claim.ID{Epoch: e.journal.epoch, Number: e.at.number.Mark(e.cache.lastClaim)}, Contended: contended, Entry: s.entry}
	op := kv.Op{Verb: kv.Put, Entry: c.Stored(), If: &kv.Condition{Matches: true, Match: []kv.Version{s.stored}, Tombstones: true}}
	if !s.stored.Written() {
		op.If.Since = b.now + time.Hour.Milliseconds() // any key without an entry
	}
	op.Version.Time = s.current().Version.Time + 1 // the coordinator must not reuse the time of an older ballot
	return op
}

// confirm validates the attempt. Meanwhile it stores the segments of the pending commit, if any, and
// checks that the callers it writes for are still there.
func (b *batch) confirm(ctx context.Context, pending *commit) (valid bool, err error) {
	var beside sync.WaitGroup
	var spillErr error
	if pending != nil && pending.spilled.count > 0 {
		beside.Go(func() { spillErr = pending.spill(ctx, b.e.l) })
	}
	doubted := b.doubtedOrigins()
	answers := make([]presence, len(doubted))
	for i, s := range doubted {
		member, probe := s.member, &reply{token: s.token}
		beside.Go(func() { answers[i] = b.e.at.push(ctx, member, s.id, probe) })
	}
	valid, err = b.validate(ctx, pending == nil)
	beside.Wait()
	for i, s := range doubted {
		valid = b.present(s, answers[i]) && valid
	}
	if spillErr != nil {
		b.failWriters(spillErr)
	}
	return valid && spillErr == nil, err
}

// subject returns the client's request that an outcome belongs to.
func (o *outcome) subject() *request {
	if o.step != nil {
		return o.step.owner
	}
	return o.request
}

// doubtedOrigins returns the sessions for whose callers the attempt writes, unless a recent frame shows
// that those are there.
func (b *batch) doubtedOrigins() (sessions []*session) {
	for i := range b.outcomes {
		o := &b.outcomes[i]
		r, s := o.subject(), o.session
		recent := s.exchange != nil && time.Since(s.exchange.sent) < slowAfter/5 || !r.waits() && (!r.watched || time.Since(r.sent) < slowAfter)
		if o.wrote && !recent && !slices.Contains(sessions, s) {
			sessions = append(sessions, s)
		}
	}
	return sessions
}

// present applies an origin's answer, and reports whether the attempt may still commit.
func (b *batch) present(s *session, p presence) bool {
	stopped := map[uint64]bool{}
	for _, id := range p.stopped {
		stopped[id] = true
	}
	all := true
	for i := range b.outcomes {
		switch o := &b.outcomes[i]; {
		case o.session != s || !o.wrote:
		case stopped[o.id]:
			b.e.clients.cancel(s, o.id)
			all = false
		case !p.alive && o.subject().waits():
			if s.unreachable, all = true, false; o.step != nil {
				o.err = notApplied(errors.New("the client's node is unreachable"))
			}
		}
	}
	return all
}

// failWriters fails the requests that needed a commit, and postpones the waiters.
func (b *batch) failWriters(err error) {
	for i := range b.outcomes {
		if o := &b.outcomes[i]; o.wrote && !o.waits() {
			o.err = notApplied(fmt.Errorf("write the transaction journal: %w", err))
		}
	}
	b.e.clients.postpone()
}

func (b *batch) validate(ctx context.Context, checkEpoch bool) (valid bool, err error) {
	e, slots := b.e, slices.Clip(b.keys)
	if len(e.backgrounds.locks) > 0 { // a run has validated the keys that it has frozen
		slots = slices.DeleteFunc(slices.Clone(slots), func(s *slot) bool { return e.backgrounds.frozen(s.entry.Key, nil) })
	}
	needed := len(slots)
	if e.clients.recheck {
		slots = e.appendAwaited(slots)
	}
	ops := validationOps(slots)
	if checkEpoch {
		ops = append(ops, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: e.at.headKey}})
	}
	e.l.cfg.Step(StepValidate)
	results := b.l.doAll(ctx, ops)
	if checkEpoch {
		if err := e.journal.verify(&results[len(slots)]); err != nil {
			return false, err
		}
	}
	valid = true
	for i, s := range slots {
		r, used := &results[i], i < needed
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

// validationOps returns the reads of the keys' versions, with capacity for one more operation.
func validationOps(slots []*slot) []kv.Op {
	ops := make([]kv.Op, len(slots), len(slots)+1)
	for i, s := range slots {
		ops[i] = readOp(s.entry.Key)
		opkind.OmitValue(&ops[i])
	}
	return ops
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
