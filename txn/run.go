package txn

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/keyspace"
	"github.com/thunderdb/thunderdb/txn/session"
)

// evaluation is a finished run of a request in a batch.
type evaluation struct {
	tx     *Tx
	result format.Result
	// growth is by how many bytes its writes grow the stores.
	growth int
}

// run runs a request once, and carries out what decide says. Without mayMiss, the run waits for what it misses.
func (b *batch) run(ctx context.Context, r *session.Request, mayMiss bool) *Tx {
	announced := b.missed.Len()
	mode := guessNone
	if mayMiss {
		mode = guessComputed
	}
	ev := b.evaluate(ctx, r, mode)
	tx := ev.tx
	switch tx.ending() {
	case endMissed:
		b.predict(ctx, r, tx)
	case endLong:
		b.missed.Truncate(announced)
	}
	if tx.err != nil || tx.blockedAgain() {
		tx.rollBack()
	}
	for {
		err := b.carryOut(ctx, r, &ev, decide(b.situation(r, tx)))
		if err == nil {
			return tx
		}
		tx.err = err
	}
}

func (b *batch) situation(r *session.Request, tx *Tx) situation {
	s := situation{ending: tx.ending(), err: tx.err, waits: r.Waits(), brief: r.Brief}
	if s.ending == endForeign {
		s.foreign = foreignSituation{
			journal: b.journal,
			holder:  foreignItemOf(tx.err).holder,
			group:   tx.scope.group,
			pulls:   r.Pulls,
			pausing: b.e.pause != keyspace.Running,
			steady:  b.e.migration.inSteadyUse(tx.scope.group, b.l.node.Now()),
		}
	}
	return s
}

// carryOut acts on a decision. If it returns an error, the request must be decided again, as if its run had ended
// with that error.
func (b *batch) carryOut(ctx context.Context, r *session.Request, ev *evaluation, d decision) error {
	switch d.action {
	case actCommit, actBlock:
		o := outcome{request: r, result: ev.result, wrote: ev.tx.wrote(), block: ev.tx.block, handoff: ev.tx.scope.handoff}
		o.writtenBytes = ev.tx.used.written
		o.damaged = ev.tx.damaged
		b.include(ev, r)
		b.includePublication(ev.tx, r)
		b.addOutcome(o)
	case actMove:
		if errors.Is(d.err, format.MovedError{To: 0}) { // if the group's next request comes soon, that pulls it
			b.e.migration.found.Add(ev.tx.scope.group, b.l.node.Now(), steadyUse)
		}
		b.addFailure(r, ev, d.err)
	case actFail:
		b.addFailure(r, ev, d.err)
	case actDetach:
		return b.e.detach(ctx, r)
	case actPull:
		if err := b.checkHolder(r, foreignItemOf(ev.tx.err)); err != nil {
			return err
		}
		b.startPulls(ctx, r, ev.tx.scope.group, foreignItemOf(ev.tx.err))
		return errArriving
	case actPark:
		if r.Step == nil {
			if _, err := r.KeepArgs(b.l.cfg.Memory); err != nil {
				return err
			}
		}
		b.e.sessions.Park(r)
	case actFetch, actKeepWaiting: // the caller sees to these
	}
	return nil
}

func (b *batch) addOutcome(o outcome) {
	o.request.Decided = b.cache.Attempt
	b.outcomes = append(b.outcomes, o)
}

// failure returns the outcome of a request that fails.
func failure(r *session.Request, err error) outcome {
	result := format.Result{ID: r.ID}
	result.Status, result.Data = format.EncodeError(err)
	return outcome{request: r, result: result, cause: err}
}

func (b *batch) addFailure(r *session.Request, ev *evaluation, err error) {
	o := failure(r, err)
	o.result.Lease = ev.result.Lease
	if errors.Is(err, errDamaged) {
		o.damaged = ev.tx.damaged
	}
	b.addOutcome(o)
}

// evaluate calls a request's program, checks its limits, and takes the memory for its result. With guessNone, the
// run waits for what it misses.
func (b *batch) evaluate(ctx context.Context, r *session.Request, mode guessMode) evaluation {
	began := time.Now()
	tx, allowed, program := b.newRun(ctx, r, mode, began)
	answer := tx.execute(program, r)
	took := time.Since(began)
	r.Times.Running += took - allowed.fetched
	b.running += took - allowed.fetched

	switch {
	case tx.guesses.made && allowed.announced > allowed.keys:
		tx.err = errLong
	case tx.guesses.made:
		tx.guesses.whole = tx.err == nil
		tx.err = errMissed
		r.Guessed += took
	case tx.ending() == endMissed:
		r.Missed += took
	}

	ev := evaluation{tx: tx, result: format.Result{ID: r.ID, Data: answer.Head, Tail: answer.Tail}}
	if tx.err == nil {
		ev.growth, tx.err = b.e.checkWrites(tx, b.growth)
	}
	if tx.err == nil {
		ev.result.Lease, tx.err = b.lease(r, tx, answer)
	}
	if len(tx.ranges) > 0 && tx.ending().isFinal() {
		b.ranges = append(b.ranges, tx.ranges...)
	}
	return ev
}

// newRun returns the Tx for a request's next run, and its program. Only a client's program is held to the allowance.
func (b *batch) newRun(ctx context.Context, r *session.Request, mode guessMode, began time.Time) (*Tx, *allowance, Program) {
	b.cache.Run++
	b.l.stats.runs.Add(1)
	systemProgram := b.l.systemPrograms[r.Program]
	run := &struct { // one allocation for both
		tx      Tx
		allowed allowance
	}{allowed: b.allowance.of(r)}
	tx := &run.tx
	*tx = Tx{
		ctx:     ctx,
		w:       &b.workspace,
		host:    b,
		meter:   unmetered{},
		id:      b.cache.Run,
		scope:   scope{request: r, group: r.Group, system: systemProgram != nil},
		patient: mode == guessNone,
		woken:   r.Woken(),
		err:     r.Err,
	}
	if !r.Waits() && began.After(r.Deadline) {
		tx.Abort(errLate)
	}
	switch {
	case r.Step != nil:
		return tx, &run.allowed, stepOf(r).program
	case systemProgram != nil:
		return tx, &run.allowed, systemProgram
	}
	run.allowed.began = began.Add(-r.Missed)
	tx.meter = &run.allowed
	if r.Guessed < run.allowed.time && !b.exhausted() {
		tx.guesses.mode = mode
	}
	return tx, &run.allowed, b.l.cfg.Programs[r.Program]
}

var errLate = format.NotApplied(errors.New("the transaction could not start in time"))

// checkWrites returns by how many bytes a run's writes grow the stores, or why they are not allowed. pending is
// the growth of its batch so far.
func (e *executor) checkWrites(tx *Tx, pending int) (growth int, err error) {
	for _, w := range tx.keyWrites {
		if err := e.l.cfg.checkValue(w.before(), w.key.Next); err != nil {
			return 0, err
		}
	}
	growth, shrinks := tx.growth()
	if !tx.wrote() || tx.scope.handoff != nil { // a handoff commits even in a paused journal or a full cluster
		return growth, nil
	}
	if e.pause == keyspace.Paused {
		return 0, format.ErrSpans
	}
	if err := e.writer.Stuck(); err != nil && growth >= 0 {
		return 0, format.NotApplied(err)
	}
	return growth, e.space.Admit(growth, pending, shrinks)
}

// lease returns the memory for what a request leaves with the executor: its answer, or its place as a waiter. It
// returns nil if that needs none.
func (b *batch) lease(r *session.Request, tx *Tx, answer Answer) (*work.Lease, error) {
	blocks := tx.block != nil
	size := answer.Retained()
	if blocks {
		size = tx.block.Size()
	}
	if size <= work.Free || (blocks && r.Waits()) {
		return nil, nil
	}
	pool := b.l.cfg.Memory
	class := work.Small
	if blocks && (r.Step == nil || !r.Woken()) { // it may stay for long
		if b.e.sessions.BlockedBytes()+b.blockedBytes+size > pool.Capacity()/2 {
			return nil, work.ErrBusy
		}
		b.blockedBytes += size
		class = work.Large
	}
	switch {
	case r.Step != nil:
		return stepOf(r).run.task.Lease().Share(), nil
	case tx.scope.system:
		return pool.Force(size), nil
	}
	if lease := pool.Try(class, size); lease != nil {
		return lease, nil
	}
	if r.Waits() {
		return nil, work.ErrBusy
	}
	return nil, errLong
}

// include makes a successful run part of the attempt, before its outcome is added.
func (b *batch) include(ev *evaluation, r *session.Request) {
	const keyBytes = 1 << 10 // stands for the time to claim and validate a key
	tx := ev.tx
	tx.keep()
	b.bytes += ev.result.Answer().Len() + tx.used.keys*keyBytes
	b.expires = earliest(b.expires, tx.expires)
	if tx.block != nil && b.writtenBy == nil {
		b.writtenBy = map[*cache.Key]int{}
	}
	if !tx.wrote() {
		return
	}

	b.noteWritten(tx, r)
	b.growth += ev.growth
	if !r.Waits() && (b.deadline.IsZero() || r.Deadline.Before(b.deadline)) {
		b.deadline = r.Deadline
	}
	staged := tx.merges != nil && tx.merges.staged != nil
	if staged {
		b.staged = tx.merges.staged
		b.bytes += batchBytes // no request may follow
	}
	for _, w := range tx.keyWrites {
		b.includeWrite(&w.key.Slot, w.earlier, staged)
		if b.writtenBy != nil && w.key.Waker == tx.id {
			b.writtenBy[w.key] = len(b.outcomes)
		}
	}
	for _, w := range tx.pageWrites {
		b.includeWrite(&w.page.Slot, w.earlier, staged)
	}
}

func (b *batch) includeWrite(s *cache.Slot, earlier *kv.Entry, staged bool) {
	if staged {
		s.Staged = b.cache.Attempt
	}
	if earlier == nil {
		b.bytes += len(s.Next.Value)
	}
}

// earliest returns the earlier of two times, of which 0 is never.
func earliest(a, b int64) int64 {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}

// The remaining methods implement host.

func (b *batch) checkUse(tx *Tx, key []byte) error {
	if b.e.backgrounds.excludes(lockFrozen, key, tx.merges) {
		return errLocked
	}
	if b.e.migration.isArriving(key) {
		return errArriving
	}
	return nil
}

func (b *batch) checkWrite(tx *Tx, key []byte) error {
	if b.e.backgrounds.excludes(lockWrites, key, tx.merges) || b.e.backgrounds.ranges.excludes(key, tx.merges) {
		return errLocked
	}
	return b.e.priorities.checkWrite(tx, key)
}

func (b *batch) receipt() *kv.Receipt { return &b.e.journal.Receipt }

func (b *batch) awaited(key []byte) bool { return b.e.sessions.Awaited(key) }
