package txn

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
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
	workspace
	e         *executor
	contended map[string]bool // keys that changed under the batch, and are claimed even for reading
	// newestEpoch is the highest of the claims seen.
	newestEpoch uint64
	readBytes   int
	absent      []*slot       // pages
	opened      time.Time     // when the first attempt began
	running     time.Duration // of all programs, without their fetches
	attempt
}

// attempt is one execution of a batch.
type attempt struct {
	started   time.Time
	allowance allowance // of each request
	outcomes  []outcome
	writtenBy map[*slot]int // the index of the last outcome that wrote a key, once a request has blocked
	staged    *span         // of a merge, which then is the last request
	committed bool
	parts     int      // of sequences, beyond the first of each
	ahead     []string // keys to claim once they are fetched
	unserved  []string // keys whose waiters did not fit
	// The attempt is void if it is not validated before these times.
	expires                     int64
	deadline                    time.Time
	bytes, growth, blockedBytes int
}

// outcome is what becomes of a request if the attempt succeeds.
type outcome struct {
	*request
	result  result // its lease is for the block, if there is one
	cause   error  // of a failure
	wrote   bool
	block   *Block
	handoff *handoff
}

func (e *executor) newBatch() *batch {
	e.cache.batch++
	return &batch{e: e, opened: time.Now(), workspace: workspace{l: e.l, cache: &e.cache, journal: e.at.number, epoch: e.journal.epoch, began: e.l.node.Now()}}
}

// runBatch runs the requests that have arrived. After an error the executor must stop.
func (e *executor) runBatch(ctx context.Context) error {
	e.gather()
	c := &e.clients
	if c.recheck {
		c.retryDeferred()
	}
	if c.busy() || c.recheck {
		b := e.newBatch()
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
				c.postpone()
			}
		}
		b.forgetAbsent()
		took := time.Since(b.opened)
		e.linger.start(int(e.submitted.Load()), took)
		e.l.stats.busy.Add(int64(took))
		e.l.stats.running.Add(int64(b.running))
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
	if len(b.outcomes) == 0 && len(b.keys) == 0 && !e.clients.recheck {
		b.publish(ctx) // there is nothing to confirm
		return true, nil
	}
	before := e.writer.measure(e)
	var pending *commit
	if record := b.record(); record.len() > 0 || b.staged != nil || e.clients.recheck && e.journal.truncatable() {
		pending = e.prepare(record, b.staged, b.now)
	}
	valid, err := b.confirm(ctx, pending)
	if pending != nil && valid {
		err, b.committed = e.commit(ctx, pending), true
	} else if pending != nil {
		e.journal.discard(pending)
	}
	if err != nil || !valid {
		return false, err
	}
	e.l.cfg.Step(StepReply)
	merged := slices.ContainsFunc(b.outcomes, func(o outcome) bool { return o.step != nil && o.wrote })
	if b.publish(ctx); merged {
		e.writer.exemptSince(e, before)
	}
	return true, nil
}

func (b *batch) execute(ctx context.Context) {
	e := b.e
	e.cache.attempt++
	b.now, b.keys, b.pages = e.journal.monotonic(e.l.node.Now()), b.keys[:0], b.pages[:0]
	b.attempt = attempt{started: time.Now(), allowance: b.newAllowance(), outcomes: b.outcomes[:0]}
	defer e.clients.prune()
	b.serveWaiters(ctx, slices.Collect(maps.Keys(e.clients.ready)))
	for round, pending := 0, e.clients.queue; len(pending) > 0; round++ {
		var missed []*request
		for i, r := range pending {
			// Those that missed the cache still run, so that later ones cannot keep pushing them out.
			if b.bytes > batchBytes && (i > 0 || round > 0) || round == 0 && i > 0 && time.Since(b.started) > batchTime {
				break
			}
			if b.serve(ctx, r, round < sharedFetches) {
				missed = append(missed, r)
			}
		}
		if pending = missed; len(missed) > 0 && b.bytes <= batchBytes {
			b.fetch(ctx, "", false)
			b.claimAhead()
		}
	}
}

// serve runs a request and then the waiters that it wakes. It reports whether the request must run again
// after a shared fetch, which it may only ask for if mayMiss is set.
func (b *batch) serve(ctx context.Context, r *request, mayMiss bool) (missed bool) {
	if r.program == sequenceProgram {
		return b.runSequence(ctx, r, mayMiss)
	}
	tx := b.run(ctx, r, !mayMiss)
	if missed = errors.Is(tx.err, errMissed); !missed {
		b.serveWaiters(ctx, b.awaited(nil, tx, r))
	}
	return missed
}

// full reports whether the attempt should serve no further waiters.
func (b *batch) full() bool {
	return b.bytes > batchBytes || len(b.outcomes) > 0 && time.Since(b.started) > batchTime
}

// run runs a request once, and records its outcome unless it has to run again.
func (b *batch) run(ctx context.Context, r *request, patient bool) *Tx {
	announced, mode := b.missed.len(), guessComputed
	if patient {
		mode = guessNone
	}
	tx, o, growth := b.evaluate(ctx, r, mode)
	if errors.Is(tx.err, errMissed) {
		b.predict(ctx, r, tx)
	}
	if tx.err != nil || tx.woken && tx.block != nil {
		tx.rollBack()
	}
	if errors.Is(tx.err, errLong) {
		b.missed.truncate(announced)
		if r.brief {
			tx.err = work.ErrBusy
		} else if err := b.e.detach(ctx, r); err != nil {
			tx.err = err
		} else {
			return tx
		}
	}
	if foreign, ok := errors.AsType[*foreignError](tx.err); ok {
		tx.err = b.resolve(ctx, r, tx, foreign)
	}
	if errors.Is(tx.err, errLocked) && !r.waits() && r.step == nil {
		tx.err = cmp.Or(b.e.keepArgs(r), errLocked)
	}
	switch {
	case errors.Is(tx.err, errMissed), r.waits() && (tx.err == nil && tx.block != nil || transient(tx.err)):
		return tx
	case errors.Is(tx.err, errLocked):
		b.e.clients.park(r)
		return tx
	case tx.err != nil:
		o.result.status, o.result.data = failure(tx.err)
		o.result.tail = nil
		o.cause = tx.err
	default:
		o.wrote, o.block, o.handoff = len(tx.undo) > 0, tx.block, tx.scope.handoff
		b.add(tx, &o, growth)
	}
	r.settled, b.outcomes = b.cache.attempt, append(b.outcomes, o)
	return tx
}

// evaluate calls a request's program, checks its limits, and takes the memory for its result. With
// guessNone, the run waits for what it misses.
func (b *batch) evaluate(ctx context.Context, r *request, mode guessMode) (tx *Tx, o outcome, growth int) {
	b.cache.run++
	b.l.stats.runs.Add(1)
	run := &struct {
		Tx
		allowance
	}{Tx{ctx: ctx, w: &b.workspace, b: b, id: b.cache.run, meter: unmetered{}, patient: mode == guessNone, woken: r.ticket != 0, err: r.err}, b.allowance}
	tx, program, began := &run.Tx, b.l.own[r.program], time.Now()
	tx.scope = scope{request: r, group: r.group, internal: program != nil}
	if r.step != nil {
		program = r.step.program
	} else if program == nil {
		program, tx.meter, run.began = b.l.cfg.Programs[r.program], &run.allowance, began.Add(-r.spent)
		if r.guessed < run.time && !b.exhausted() {
			tx.guesses.mode = mode
		}
	}
	if tx.err == nil && !r.waits() && began.After(r.deadline) {
		tx.err = notApplied(errors.New("the transaction could not start in time"))
	}
	answer := tx.execute(r.program, program, r.args, r.maxAnswer)
	o = outcome{request: r, result: result{id: r.id, data: answer.Head, tail: answer.Tail}}
	took := time.Since(began)
	r.times.Running, b.running = r.times.Running+took-run.fetched, b.running+took-run.fetched
	switch {
	case tx.guesses.made && run.announced <= run.keys:
		tx.guesses.whole, tx.err, r.guessed = tx.err == nil, errMissed, r.guessed+took
	case tx.guesses.made:
		tx.err = errLong
	case errors.Is(tx.err, errMissed):
		r.spent += took
	}
	if tx.err == nil {
		growth, tx.err = tx.check(b.e, b.growth)
	}
	if size := tx.retained(answer); tx.err == nil && size > work.Free && (tx.block == nil || !r.waits()) {
		o.result.lease, tx.err = b.lease(r, tx, size)
	}
	return tx, o, growth
}

// lease returns the memory for what a request leaves with the executor.
func (b *batch) lease(r *request, tx *Tx, size int) (*work.Lease, error) {
	pool, class := b.l.cfg.Memory, work.Small
	if tx.block != nil && (r.step == nil || r.ticket == 0) { // it may stay for long
		if class = work.Large; b.e.clients.blockedBytes+b.blockedBytes+size > pool.Capacity()/2 {
			return nil, work.ErrBusy
		}
		b.blockedBytes += size
	}
	if _, own := tx.meter.(unmetered); r.step != nil {
		return r.step.task.Lease().Share(), nil
	} else if own {
		return pool.Force(size), nil
	}
	switch lease := pool.Try(class, size); {
	case lease != nil:
		return lease, nil
	case r.waits():
		return nil, work.ErrBusy
	}
	return nil, errLong
}

// transient reports whether an error may pass, so that a waiter should keep waiting.
func transient(err error) bool {
	s, _ := failure(err)
	return s.transient() || errors.Is(err, errLocked)
}

// add makes a successful run part of the attempt.
func (b *batch) add(tx *Tx, o *outcome, growth int) {
	const keyBytes = 1 << 10 // stands for the time to claim and validate a key
	tx.keep()
	b.bytes += o.result.answer().Len() + tx.used.keys*keyBytes
	if tx.expires != 0 && (b.expires == 0 || tx.expires < b.expires) {
		b.expires = tx.expires
	}
	if o.block != nil && b.writtenBy == nil {
		b.writtenBy = map[*slot]int{}
	}
	if !o.wrote {
		return
	}
	b.growth += growth
	if g := tx.merges; g != nil && g.staged != nil {
		b.staged, b.bytes = g.staged, b.bytes+batchBytes
		for _, u := range tx.undo {
			u.slot.staged = b.cache.attempt
		}
	}
	for _, u := range tx.undo {
		if u.next == nil {
			b.bytes += len(u.slot.next.Value)
		}
		if b.writtenBy != nil && !u.slot.page && u.slot.waker == tx.id {
			b.writtenBy[u.slot] = len(b.outcomes)
		}
	}
	if !o.waits() && (b.deadline.IsZero() || o.deadline.Before(b.deadline)) {
		b.deadline = o.deadline
	}
}
