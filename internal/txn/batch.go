package txn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// A batch repeats these steps until all succeed. Each is one round trip for all its requests:
//
//  1. Execute the requests one after another on the cache.
//  2. Claim the keys that they write, if those are as they were read.
//  3. Validate: the claims are intact, and the other keys unchanged. The batch takes effect at the
//     start of this step, so a blind write that replaces a claim later is ordered after it.
//  4. Commit to the journal. A batch that wrote nothing checks the epoch during step 3 instead.

const (
	// A batch takes no further requests once it has this many bytes, or has run for this long.
	batchBytes, batchTime = 4 << 20, 100 * time.Millisecond
	// sharedFetches is how often programs run again after a shared fetch. Then each waits for its own.
	sharedFetches = 6
	// maxWakeAttempts is how many attempts try to serve waiters, which have no deadline.
	maxWakeAttempts = 20
)

// batch is the state of runBatch.
type batch struct {
	e         *executor
	missed    map[string]miss
	failed    map[string]error // keys and pages that cannot be used
	contended map[string]bool  // keys that changed under the batch, and are claimed even for reading
	// newestEpoch is the highest of the claims seen.
	newestEpoch   uint64
	readBytes     int
	interruptible bool
	attempt
}

// attempt is one execution of a batch.
type attempt struct {
	now         int64
	keys, pages []*slot // the keys used, and the pages written
	outcomes    []outcome
	writtenBy   map[*slot]int // the index of the last outcome that wrote a key, once a request has blocked
	// The attempt is void if it is not validated before these times.
	expires       int64
	deadline      time.Time
	bytes, growth int
}

// outcome is what becomes of a request if the attempt succeeds.
type outcome struct {
	*request
	result    result
	wrote     bool
	blockedOn []string
	resume    [][]byte
}

// runBatch runs the requests that have arrived. After an error the executor must stop.
func (e *executor) runBatch(ctx context.Context) error {
	e.gather()
	c := &e.clients
	if c.recheck {
		maps.Copy(c.ready, c.deferred)
		clear(c.deferred)
	}
	if c.busy() || c.recheck {
		e.cache.batch++
		began := time.Now()
		b := &batch{e: e, missed: map[string]miss{}}
		for attempts := 1; ; attempts++ {
			done, err := b.try(ctx)
			if err != nil {
				b.rollBack()
				return err
			}
			if done {
				break
			}
			b.rollBack()
			if e.l.stats.retries.Add(1); attempts >= maxWakeAttempts {
				maps.Copy(c.deferred, c.ready)
				clear(c.ready)
				c.recheck = false
			}
		}
		e.linger.start(int(e.submitted.Load()), time.Since(began))
	}
	e.answerFrames()
	return nil
}

// try makes one attempt, and reports whether it has succeeded.
func (b *batch) try(ctx context.Context) (bool, error) {
	e := b.e
	b.execute(ctx)
	b.savePages(ctx)
	switch {
	case ctx.Err() != nil:
		return false, errStopped
	case b.newestEpoch > e.journal.epoch:
		return false, errDeposed
	case !b.claim(ctx):
		return false, nil
	case b.expires != 0 && b.expires <= e.l.node.Now(), !b.deadline.IsZero() && time.Now().After(b.deadline):
		return false, nil
	}
	var pending *commit
	if record := b.record(); record != nil || e.clients.recheck && e.journal.truncatable() {
		pending = e.prepare(record, b.now)
	}
	valid, err := b.confirm(ctx, pending)
	if pending != nil && valid {
		err = e.commit(ctx, pending)
	} else if pending != nil {
		e.journal.discard(pending)
	}
	if err != nil || !valid {
		return false, err
	}
	e.l.cfg.Step(StepReply)
	b.publish(ctx)
	return true, nil
}

func (b *batch) execute(ctx context.Context) {
	e, began := b.e, time.Now()
	e.cache.attempt++
	b.attempt = attempt{now: e.journal.monotonic(e.l.node.Now()), keys: b.keys[:0], pages: b.pages[:0], outcomes: b.outcomes[:0]}
	b.serveWaiters(ctx, slices.Collect(maps.Keys(e.clients.ready)))
	for round, pending := 0, e.clients.queue; len(pending) > 0; round++ {
		var missed []*request
		for _, r := range pending {
			if len(b.outcomes) > 0 && (b.bytes > batchBytes || len(b.outcomes)%16 == 1 && time.Since(began) > batchTime) {
				return
			}
			if tx := b.run(ctx, r, round >= sharedFetches); errors.Is(tx.err, errMissed) {
				missed = append(missed, r)
			} else {
				b.serveWaiters(ctx, b.awaited(nil, tx))
			}
		}
		if pending = missed; len(missed) > 0 {
			b.fetch(ctx)
		}
	}
}

// run runs a request once, and records its outcome unless it has to run again.
func (b *batch) run(ctx context.Context, r *request, patient bool) *Tx {
	e := b.e
	e.cache.run++
	tx := &Tx{ctx: ctx, b: b, id: e.cache.run, patient: patient, woken: r.ticket != 0, err: r.err}
	if tx.err == nil && r.keys == nil && time.Now().After(r.deadline) {
		tx.err = notApplied(errors.New("the transaction could not start in time"))
	}
	answer, growth := tx.execute(r)
	waiting := r.keys != nil
	if tx.err != nil || tx.woken && tx.blockedOn != nil {
		tx.rollBack()
	}
	if errors.Is(tx.err, errMissed) || waiting && (tx.err == nil && tx.blockedOn != nil || transient(tx.err)) {
		return tx
	}
	o := outcome{request: r, result: result{id: r.id, data: answer}, wrote: len(tx.undo) > 0}
	if tx.err != nil {
		o.result.status, o.result.data = failure(tx.err)
	} else {
		o.blockedOn, o.resume = tx.blockedOn, tx.resume
		b.add(tx, &o, growth)
	}
	r.settled, b.outcomes = e.cache.attempt, append(b.outcomes, o)
	return tx
}

// transient reports whether an error may pass, so that a waiter should keep waiting.
func transient(err error) bool {
	s, _ := failure(err)
	return s == statusUnavailable || s == statusFull
}

// execute calls a request's program and checks its limits.
func (tx *Tx) execute(r *request) (answer []byte, growth int) {
	l := tx.b.e.l
	program := l.cfg.Programs[r.program]
	if program == nil {
		tx.Abort(fmt.Errorf("ERR the transaction executor does not support %q; upgrade all nodes", r.program))
	}
	if tx.err != nil {
		return nil, 0
	}
	defer func() {
		if cause := recover(); cause != nil && tx.err == nil { // after an error, it has seen missing data
			l.cfg.Logger.Error("transaction panicked", "program", r.program, "panic", cause, "stack", string(debug.Stack()))
			tx.err = errors.New("ERR internal error; nothing was changed; see the executor's log")
		}
	}()
	answer, err := program(tx, r.args)
	if tx.b.interruptible {
		tx.b.interruptible = false
		if tx.b.e.interrupts.set(nil); err != nil && tx.err == nil {
			r.err = err // a retry of the batch must not spend its time again
		}
	}
	if tx.Abort(err); len(answer) > MaxReplyBytes {
		tx.Abort(tooLarge("its reply exceeds the limit of %d MiB", MaxReplyBytes>>20))
	}
	if tx.err == nil {
		growth, tx.err = tx.check()
	}
	return answer, growth
}

// add makes a successful run part of the attempt.
func (b *batch) add(tx *Tx, o *outcome, growth int) {
	tx.keep()
	b.bytes += len(o.result.data)
	if tx.expires != 0 && (b.expires == 0 || tx.expires < b.expires) {
		b.expires = tx.expires
	}
	if o.blockedOn != nil && b.writtenBy == nil {
		b.writtenBy = map[*slot]int{}
	}
	if !o.wrote {
		return
	}
	b.growth += growth
	for _, u := range tx.undo {
		if u.next == nil {
			b.bytes += len(u.slot.next.Value)
		}
		if b.writtenBy != nil {
			b.writtenBy[u.slot] = len(b.outcomes)
		}
	}
	if o.keys == nil && (b.deadline.IsZero() || o.deadline.Before(b.deadline)) {
		b.deadline = o.deadline
	}
}

// awaited appends the keys that a run has written and that have waiters.
func (b *batch) awaited(keys []string, tx *Tx) []string {
	for _, u := range tx.undo {
		if key := u.slot.entry.Key; !u.slot.page && len(b.e.clients.waiters[string(key)]) > 0 {
			keys = append(keys, string(key))
		}
	}
	return keys
}

// serveWaiters runs the requests that are blocked on keys, oldest first.
func (b *batch) serveWaiters(ctx context.Context, keys []string) {
	e := b.e
	for ; len(keys) > 0; keys = keys[1:] {
		for _, r := range e.clients.waiters[keys[0]] {
			if r.settled == e.cache.attempt || r.session.unreachable {
				continue
			}
			tx := b.run(ctx, r, true)
			if transient(tx.err) {
				e.clients.deferred[keys[0]] = true
				break
			}
			keys = b.awaited(keys, tx)
			if s := e.cache.keys[keys[0]]; s != nil && s.writer == tx.id && s.current().Deleted {
				break // it has taken the last element
			}
		}
	}
}

// nextVersion returns the version of a key's next write.
func (b *batch) nextVersion(s *slot) kv.Version {
	return kv.Version{Time: max(kv.Reading(b.now), s.current().Version.Time+1), Node: b.e.journal.epoch}
}

func (b *batch) fail(key []byte, err error) {
	if b.failed == nil {
		b.failed = map[string]error{}
	}
	if !errors.Is(err, ErrTooLarge) {
		err = notApplied(err)
	}
	b.failed[string(key)] = err
}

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

// claim reports whether the executor holds claims on all keys that need one.
func (b *batch) claim(ctx context.Context) (all bool) {
	e := b.e
	var slots []*slot
	var ids []claim.ID
	var ops []kv.Op
	for _, s := range b.keys {
		contended := b.contended[string(s.entry.Key)]
		if s.held() || s.next == nil && !s.wantClaim && !contended {
			continue
		}
		e.cache.lastClaim++
		c := claim.Claim{ID: claim.ID{Epoch: e.journal.epoch, Number: e.cache.lastClaim}, Contended: contended, Entry: s.entry}
		unchanged := &kv.Condition{Matches: true, Match: []kv.Version{s.stored}, Tombstones: true}
		if !s.stored.Written() {
			unchanged.Since = b.now + time.Hour.Milliseconds() // any key without an entry
		}
		slots, ids, ops = append(slots, s), append(ids, c.ID), append(ops, kv.Op{Verb: kv.Put, Entry: c.Stored(), If: unchanged})
	}
	if len(ops) == 0 {
		return true
	}
	e.l.cfg.Step(StepClaim)
	all = true
	for i, r := range e.l.doAll(ctx, ops) {
		s := slots[i]
		// Even a failed precondition may be the answer to a repetition of a claim that has succeeded.
		if e.leftovers.doubt(s.entry.Key, r.Err != nil); r.Err == nil {
			s.claim, s.seq = ids[i], 0
			continue
		}
		if all = false; !errors.Is(r.Err, kv.ErrPrecondition) {
			b.fail(s.entry.Key, fmt.Errorf("claim a key for a transaction: %w", r.Err))
		}
		b.forget(s)
	}
	return all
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

func (b *batch) rollBack() {
	for _, s := range slices.Concat(b.keys, b.pages) {
		if s.next = nil; s.unread {
			b.e.cache.drop(s)
		}
	}
}

// publish applies a committed attempt to the executor's state.
func (b *batch) publish(ctx context.Context) {
	e, c := b.e, &b.e.clients
	b.saveKeys()
	for _, slots := range [...][]*slot{b.keys, b.pages} {
		for _, s := range slots {
			if s.wantClaim = false; s.next != nil {
				e.cache.commit(s, e.journal.seq)
				if committed := e.l.cfg.Committed; committed != nil && !s.page {
					committed(&s.entry)
				}
			}
		}
	}
	for _, s := range b.pages {
		e.sweeper.observe(&s.entry)
	}
	e.room.grown += b.growth
	e.cache.trim(e.l.cfg.Cache)
	clear(c.ready)
	c.recheck = false
	pushes := map[*session][]result{}
	for i := range b.outcomes {
		if o := &b.outcomes[i]; b.settle(o, i) && o.session.exchange == nil {
			pushes[o.session] = append(pushes[o.session], o.result)
		}
	}
	c.queue = slices.DeleteFunc(c.queue, func(r *request) bool { return r.settled == e.cache.attempt })
	for s, results := range pushes {
		member, r := s.member, &reply{token: s.token, results: results}
		e.background.Go(func() { e.l.push(ctx, member, s.id, r) }) // otherwise its next heartbeat gets them
	}
	e.l.stats.requests.Add(int64(len(b.outcomes)))
	e.l.stats.blockedKeys.Store(int64(len(c.waiters)))
}

// settle records the outcome with the given index, and reports whether it is final.
func (b *batch) settle(o *outcome, index int) bool {
	c, s := &b.e.clients, o.session
	if o.keys == nil {
		s.queued--
	}
	c.unblock(o.request)
	if o.blockedOn == nil {
		kept := keptResult{result: o.result}
		if o.wrote {
			kept.seq = b.e.journal.seq
		}
		delete(s.requests, o.id)
		s.results[o.id] = kept
		return true
	}
	o.args = cloneAll(o.resume)
	c.block(o.request, o.blockedOn, b.now)
	for _, key := range o.blockedOn {
		slot := b.e.cache.keys[key]
		if slot.pinned = true; b.writtenBy[slot] > index {
			c.ready[key] = true
		}
	}
	return false
}

func cloneAll(all [][]byte) [][]byte {
	var e Encoder
	e.List(all)
	return Decode(e).List()
}
