package txn

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/session"
)

const (
	// A batch takes no further requests once it has batchBytes, or has run for batchTime.
	batchBytes = 4 << 20
	batchTime  = 100 * time.Millisecond
	// sharedFetches is how often programs run again after a shared fetch. Then each waits for its own.
	sharedFetches = 6
	// maxWakeAttempts is how many attempts try to serve waiters, which have no deadline.
	maxWakeAttempts = 20
)

// batch is the requests that commit together. It makes attempts until one succeeds.
type batch struct {
	workspace
	attempt
	e *executor
	// opened is when the first attempt began.
	opened time.Time
	// running is the time of all programs, without their fetches.
	running time.Duration
	// contended has the keys that changed under the batch. They are claimed even for reading.
	contended map[string]bool
	// readBytes is the size of the values that it has fetched, and absent has the pages that it has found missing.
	readBytes int
	absent    []*cache.Page
	// cutReads is set once a fetch has stopped at large values.
	cutReads bool
	// rangeConflicts counts the attempts that have found a range changed.
	rangeConflicts int
}

// attempt is one execution of a batch.
type attempt struct {
	started time.Time
	// allowance is what each request starts with.
	allowance allowance
	outcomes  []outcome
	// publications are in the order of their runs, which differs from that of the outcomes if there are sequences.
	publications []pendingPublication
	// bytes stands for the work of committing, growth is what the writes add to the stores, and blockedBytes is
	// the memory of the new waiters.
	bytes, growth, blockedBytes int
	// The attempt is void unless it is validated before a key expires that it has read, and before the deadline
	// of a request that has written. Each time is zero if there is none.
	expires  int64
	deadline time.Time
	// staged has the segments of a background run that the attempt merges. That is then its last request.
	staged *format.Span
	// stamp says when the attempt has taken effect; see package rewind.
	stamp uint64
	// committed is set once the attempt has replaced the journal's head.
	committed bool

	// writtenBy has the index of the last outcome that wrote each key. It is nil until a request blocks.
	writtenBy map[*cache.Key]int
	// unserved has the keys whose waiters did not fit.
	unserved []string
	// predicted has the keys to claim once they are fetched.
	predicted []string
	// peeked has the keys that it has read from one replica.
	peeked []*cache.Key
	// ranges has those that its runs depend on.
	ranges []rangeRead
	// extraParts counts the parts of sequences beyond the first of each.
	extraParts int
}

// outcome is what becomes of a request if the attempt succeeds.
type outcome struct {
	request *session.Request
	// result has a lease for the answer, or for the block if there is one.
	result format.Result
	// cause is the error in the result.
	cause   error
	wrote   bool
	block   *Block
	handoff *handoff
	// writtenBytes is the size of the keys and pages that it wrote.
	writtenBytes int
	damaged      *kv.Entry // See Tx.
	// attached is set for a sequence that has messages from its origin.
	attached bool
}

// runBatch runs the requests that have arrived, and answers their frames. After an error the executor must stop.
func (e *executor) runBatch(ctx context.Context) error {
	e.gather()
	if e.sessions.Recheck {
		e.sessions.RetryDeferred()
	}
	if e.sessions.Busy() || e.sessions.Recheck {
		if err := e.newBatch().complete(ctx); err != nil {
			return err
		}
	}
	e.sessions.AnswerFrames()
	return nil
}

// complete makes attempts until one succeeds.
func (b *batch) complete(ctx context.Context) error {
	e := b.e
	e.at.busy.start()
	defer e.at.busy.stop()
	for attempts := 1; ; attempts++ {
		succeeded, err := b.try(ctx)
		if succeeded {
			break
		}
		b.rollBack()
		if err != nil {
			return err
		}
		b.l.stats.retries.Add(1)
		if attempts >= maxWakeAttempts {
			e.sessions.Postpone()
		}
	}
	b.forgetAbsent()
	took := time.Since(b.opened)
	if len(b.outcomes) > 0 { // A periodic recheck must not end the wait for the origins of the batch before it.
		e.linger.Start(int(e.submitted.Load()), b.lingerAfter(took))
	}
	b.l.stats.running.Add(int64(b.running))
	return nil
}

// lingerAfter returns how long the next batch may wait for the origins of this one, which took some time.
func (b *batch) lingerAfter(took time.Duration) time.Duration {
	const busyRequests = 2 // An origin with more requests per frame will almost certainly be back.
	if len(b.outcomes) <= busyRequests*b.e.sessions.Exchanges() {
		return origin.Brief(took)
	}
	return b.l.node.Delays().ForOrigins(took)
}

// try makes one attempt. Each of its steps is at most one round trip for all requests, unless programs miss the cache.
func (b *batch) try(ctx context.Context) (succeeded bool, err error) {
	e := b.e

	// 1. Execute the requests one after another on the cache.
	b.execute(ctx)
	e.exports.SavePages(ctx, b.pages)
	if ctx.Err() != nil {
		return false, format.ErrStopped
	}
	if b.usesSuccessorsKey() {
		return false, journal.ErrDeposed
	}

	// 2. Claim the keys that they write, if those are as they were read, and confirm the peeked keys.
	if !b.claim(ctx) || b.overdue() {
		return false, nil
	}
	if len(b.outcomes) == 0 && len(b.keys) == 0 && !e.sessions.Recheck {
		b.apply(ctx) // there is nothing to validate
		return true, nil
	}

	// 3. Validate that the claims are intact, and the other keys and the ranges unchanged. The batch takes effect at
	// the start of this step, so a blind write that replaces a claim later is ordered after it.
	b.stamp = e.listings.Stamp()
	backlog := e.writer.Backlog()
	pending := b.prepareCommit()
	valid, err := b.validate(ctx, pending)
	if !valid {
		if pending != nil {
			e.journal.Abandon(pending)
		}
		return false, err
	}

	// 4. Commit to the journal. A batch that has written nothing has checked the epoch in step 3 instead.
	if pending != nil {
		e.exports.SaveKeys(b.keys)
		if err := e.commit(ctx, pending); err != nil {
			return false, err
		}
		b.committed = true
	}

	// 5. Apply the writes to the cache, and give the requests their results.
	b.l.store.Before(StepReply)
	merged := b.mergesWrites()
	b.apply(ctx)
	if merged {
		e.writer.ExemptSince(backlog)
	}
	return true, nil
}

func (e *executor) newBatch() *batch {
	e.cache.Batch++
	return &batch{e: e, opened: time.Now(), workspace: e.newWorkspace(e.cache, e.journal.Epoch)}
}

// gather accepts the frames that have arrived, and waits briefly for those that are expected.
func (e *executor) gather() {
	var timeout <-chan time.Time
	for {
		select {
		case x := <-e.frames:
			e.sessions.Accept(x)
			continue
		default:
		}
		wait := e.linger.Left(e.sessions.Exchanges())
		if wait <= 0 || len(e.sessions.Queue()) == 0 {
			return
		}
		if timeout == nil {
			timeout = time.After(wait)
		}
		select {
		case x := <-e.frames:
			e.sessions.Accept(x)
		case <-timeout:
			return
		}
	}
}

// turn is a request that an attempt has yet to decide.
type turn struct {
	request *session.Request
	// sequence is nil unless the request is a sequence that has started.
	sequence *sequence
}

// execute starts an attempt. It runs the waiters that are ready, and then the queued requests. Those that miss the
// cache run again after one shared fetch.
func (b *batch) execute(ctx context.Context) {
	sessions := b.e.sessions
	b.cache.Attempt++
	b.now = b.e.now()
	b.keys = b.keys[:0]
	b.pages = b.pages[:0]
	b.attempt = attempt{started: time.Now(), allowance: b.newAllowance(), outcomes: b.outcomes[:0]}
	defer sessions.Prune()

	b.serveWaiters(ctx, sessions.Ready())
	var missed []turn
	for i, r := range sessions.Queue() {
		full := b.bytes > batchBytes || b.missed.Len() > queueKeys // Further keys would be fetched in vain.
		if i > 0 && (full || b.hasEnoughRanges() || time.Since(b.started) > batchTime) {
			break
		}
		missed = b.serve(ctx, turn{request: r}, true, missed)
	}
	// The time limit does not apply to those that have missed, so that later ones cannot keep pushing them out.
	for round := 1; len(missed) > 0 && b.bytes <= batchBytes; round++ {
		b.fetchShared(ctx, missed)
		b.claimPredicted()
		again := missed
		missed = nil
		for _, t := range again {
			if b.bytes > batchBytes {
				break
			}
			missed = b.serve(ctx, t, round < sharedFetches, missed)
		}
	}
}

// serve runs a request, and then the waiters that it wakes. With mayMiss, the request may instead be appended to
// missed, to run again after a shared fetch.
func (b *batch) serve(ctx context.Context, t turn, mayMiss bool, missed []turn) []turn {
	r := t.request
	if r.Program == format.SequenceProgram {
		if t.sequence == nil {
			t.sequence = b.startSequence(r)
		}
		if b.continueSequence(ctx, t.sequence, mayMiss) {
			return append(missed, t)
		}
		return missed
	}
	if err := b.checkCopyLimit(r, mayMiss); err != nil {
		b.addOutcome(failure(r, err))
		return missed
	}
	tx := b.run(ctx, r, mayMiss)
	if tx.ending() == endMissed {
		return append(missed, t)
	}
	b.serveWaiters(ctx, b.appendWoken(nil, tx, r))
	return missed
}

// usesSuccessorsKey reports whether a newer executor has claimed one of the attempt's keys, whether a batch or a
// background run has read it. That executor would take a new claim for a blind write, and discard its commits of the key.
func (b *batch) usesSuccessorsKey() bool {
	return slices.ContainsFunc(b.keys, func(k *cache.Key) bool { return k.FoundEpoch > b.e.journal.Epoch })
}

// overdue reports whether the attempt has taken too long to be valid.
func (b *batch) overdue() bool {
	if b.expires != 0 && b.expires <= b.l.node.Now() {
		return true
	}
	return !b.deadline.IsZero() && time.Now().After(b.deadline)
}

// mergesWrites reports whether the attempt has the writes of a background run.
func (b *batch) mergesWrites() bool {
	return slices.ContainsFunc(b.outcomes, func(o outcome) bool { return o.request.Step != nil && o.wrote })
}

// rollBack discards a failed attempt. The batch keeps its claims.
func (b *batch) rollBack() {
	for _, k := range b.keys {
		k.Next = nil
	}
	for _, p := range b.pages {
		b.cache.UndoPage(p, nil)
	}
	for i := range b.outcomes {
		b.outcomes[i].result.Lease.Release()
	}
}
