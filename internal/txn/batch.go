package txn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"time"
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
	began     int64 // in Unix milliseconds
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
		b := &batch{e: e, began: e.l.node.Now(), missed: map[string]miss{}}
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

func (b *batch) fail(key []byte, err error) {
	if b.failed == nil {
		b.failed = map[string]error{}
	}
	if !errors.Is(err, ErrTooLarge) {
		err = notApplied(err)
	}
	b.failed[string(key)] = err
}
