package txn

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/kv"
)

// A request that exceeds its allowance starts again on a goroutine of its own, with memory from the
// node's pool and a private workspace (background_read.go). Then it claims the keys that it has written,
// a few per batch, and a last batch merges its writes if what it has read is unchanged (merge.go).
//
// Otherwise it runs again. If it has only read a few keys, it gets them all from one batch. If not, it
// locks them (locks.go), for at most about twice as long as it has just run. freeze.go has the rules for many keys.

var errConflict = &classified{"other clients kept changing its keys while the transaction ran; nothing was changed", kv.ErrConflict}

const errTooSlow = kv.Refusal("ERR the transaction was aborted, nothing was changed: it exceeded the time limit")

var errDelayed = notApplied(errors.New("the transaction has waited for the executor or the replicas until too little time was left to run it"))

// fairRun is how much time a transaction must have used itself before it is blamed for missing its deadline.
const fairRun = requestTimeout / 2

// ErrNoCPU is returned for a transaction that has spent most of its time waiting for a CPU.
const ErrNoCPU = kv.Refusal("TRYAGAIN the transaction was aborted, nothing was changed: " + work.NoCPUText)

// loggedRun is the duration from which a run appears in the log.
const loggedRun = time.Second

// background is a request that runs beside the batches.
type background struct {
	e *executor
	// These do not change.
	owner    *request // only the executor's goroutine may look inside
	template request  // for its steps
	receipt  kv.Receipt
	epoch    uint64
	stop     context.CancelFunc
	times    work.Holder // only records where its time goes

	// Of its own goroutine, and of the executor's while that waits for a call or a step:
	ctx         context.Context // the executor's
	task        *work.Task
	w           *workspace
	snapshot    *pageSnapshot
	wanted      map[string]bool // the keys to lock before the next attempt
	reread      []string        // or else those to get from one batch
	since       int64           // tombstones are kept from this time on, space permitting
	took        time.Duration   // by the last attempt
	running     time.Duration   // by all attempts, without their fetches
	announced   int             // the keys and pages that all attempts have asked to be fetched
	lockedUntil time.Time       // zero unless it runs under locks
	// A run starts to guess once it has waited for keys guessAfter times.
	fetches, guessAfter int

	// Of the executor's goroutine:
	locks     []string
	frozen    bool // its locks also exclude readers; see freeze.go
	reserving bool // they exclude other background runs; see reserveTrees
	pins      map[string]bool
	opened    *pageSnapshot
	staged    *span // see stage
	landed    bool
}

// backgrounds is the executor's state of all background runs.
type backgrounds struct {
	locks     map[string]*background
	pins      map[string]int // keys that stay cached and claimed
	snapshots map[collection.TreeID][]*pageSnapshot
	staging   int // runs whose segments no commit refers to
	calls     chan func(context.Context)
}

func newBackgrounds() backgrounds {
	return backgrounds{
		locks: map[string]*background{}, pins: map[string]int{}, snapshots: map[collection.TreeID][]*pageSnapshot{},
		calls: make(chan func(context.Context)),
	}
}

// keepArgs prepares a request for outlasting its frame.
func (e *executor) keepArgs(r *request) (err error) {
	size := argBytes(r.args)
	if size > work.Free && r.arguments == nil {
		r.arguments, err = e.l.cfg.Memory.Admit(size)
	}
	if err == nil && size < frameBytes {
		r.args = cloneAll(r.args) // frees the rest of the frame
	}
	return err
}

// detach starts a request in the background, or returns why it cannot.
func (e *executor) detach(ctx context.Context, r *request) error {
	g := &background{e: e, owner: r, receipt: e.journal.receipt, epoch: e.journal.epoch, ctx: ctx, pins: map[string]bool{}}
	if err := e.keepArgs(r); err != nil {
		return err
	}
	held := r.arguments.Bytes()
	g.template = request{wireRequest: r.wireRequest, session: r.session, deadline: r.deadline, maxAnswer: r.maxAnswer}
	if r.waits() {
		g.template.deadline = time.Now().Add(timelimit.Of(requestTimeout))
	}
	// It stops early enough for its origin to learn that nothing was changed.
	margin := min(time.Until(g.template.deadline)/5, 2*time.Second)
	limited, stop := context.WithDeadline(work.WithHolder(ctx, &g.times), g.template.deadline.Add(-margin))
	g.stop = stop
	e.clients.setAside(r, g)
	e.l.stats.background.Add(1)
	e.background.Go(func() {
		defer stop()
		began := time.Now()
		lease, err := e.l.cfg.Memory.Run(limited, held, g.attempts)
		lease.Release()
		if err != nil {
			_ = g.submit(&step{final: true}, g.explain(err, time.Since(began))) // fails only if nobody waits for it
		}
	})
	return nil
}

// explain returns the error for the client of a run that has failed after some time.
func (g *background) explain(err error, ran time.Duration) error {
	switch {
	case !errors.Is(err, work.ErrDeadline):
		return err
	case g.template.ticket != 0:
		return notApplied(err) // it keeps waiting
	case errors.Is(err, work.ErrNoCPU):
		return ErrNoCPU
	case g.wanted != nil:
		return errConflict
	case g.ownTime(ran) < fairRun:
		return errDelayed
	}
	return errTooSlow
}

// ownTime returns how much of a run's time was due to the transaction. A large one also accounts for its waits.
func (g *background) ownTime(ran time.Duration) time.Duration {
	if g.announced > minKeys || argBytes(g.template.args) > work.Free {
		return ran
	}
	return g.running
}

// checkTime asks the request's caller for more time, if that may be needed for the keys found so far.
func (g *background) checkTime() error {
	r, keys := &g.template, len(g.w.cache.keys)+g.w.missed.len()
	if need := time.Duration(keys) * timePerKey; r.extensible && r.ticket == 0 && need > r.left-requestTimeout && need > time.Until(r.deadline) {
		return NeedsTimeError(2 * keys)
	}
	return nil
}

// attempts runs the request until it has a result, or needs more memory.
func (g *background) attempts(t *work.Task) error {
	g.task = t
	for {
		err := g.attempt()
		if g.w = nil; err == nil {
			return nil
		}
		g.lockedUntil = time.Time{}
		t.SetUrgent(false)
		again := errors.Is(err, errConflict)
		if stopped := g.call(func(context.Context) { g.letGo(!again); g.unstage(true) }); stopped != nil || !again {
			return err
		}
		if _, err := t.Yield(); err != nil {
			return err
		}
	}
}

func (g *background) attempt() error {
	l := g.e.l
	since, unpin := l.node.PinTombstones()
	defer unpin()
	private := newCache()
	private.attempt, private.run, g.since = 1, 1, since
	g.w, g.snapshot = &workspace{l: l, cache: &private, journal: g.e.at.number, epoch: g.epoch, began: l.node.Now()}, newPageSnapshot()
	if err := g.start(); err != nil {
		return err
	}
	began := time.Now()
	l.stats.executing.Add(1)
	tx, answer := g.execute()
	l.stats.executing.Add(-1)
	g.took = time.Since(began)
	g.running += g.took
	g.lockedUntil = time.Time{}
	if g.times.Spend(work.Times{Running: g.took}); g.took >= loggedRun && l.logged.Allow(g.template.program) {
		l.cfg.Logger.Info("a long transaction has run in the background; `thunderdb top` shows its command and client", "took", g.took)
	}
	// A full store may purge the pages of a deleted tree without a commit, so a missing page gets a second try.
	if errors.Is(tx.err, errConflict) || errors.Is(tx.err, errDamaged) && g.wanted == nil {
		g.want(nil)
		return errConflict
	}
	if errors.Is(tx.err, errLocked) { // share has asked for the lock
		return errConflict
	}
	if tx.err != nil {
		return tx.err
	}
	if tx.woken && tx.block != nil {
		tx.rollBack()
	}
	tx.keep()
	return g.commit(tx, answer)
}

// start gives an attempt its time, and what keeps it from repeating a conflict.
func (g *background) start() (err error) {
	if g.reread != nil {
		return g.shareInBatch(g.reread)
	}
	if err := g.lock(); err != nil {
		return err
	}
	stopped := g.task.Idle(func() {
		err = g.call(func(context.Context) { g.w.now = g.e.journal.monotonic(g.e.l.node.Now()) })
	})
	return cmp.Or(err, stopped)
}

// call runs f on the executor's goroutine, between batches, unless ctx ends first. It reports whether f has run.
func (e *executor) call(ctx context.Context, f func(context.Context)) bool {
	done := make(chan struct{})
	select {
	case e.backgrounds.calls <- func(ctx context.Context) { defer close(done); f(ctx) }:
		<-done
		return true
	case <-ctx.Done():
		return false
	}
}

// runWaitingCalls lets many background runs advance between two batches, but not so many that the next is late.
func (all *backgrounds) runWaitingCalls(ctx context.Context) {
	for began := time.Now(); time.Since(began) < minTime; {
		select {
		case call := <-all.calls:
			call(ctx)
		default:
			return
		}
	}
}

func (g *background) call(f func(context.Context)) error {
	if !g.e.call(g.ctx, f) {
		return notApplied(errStopped)
	}
	return nil
}

// step is the part of a request in a batch that belongs to a background run.
type step struct {
	*background
	body   func(*Tx) []byte // may be nil
	shares []string         // to give to the run, as the batch leaves them
	locks  []string         // to take once the batch has succeeded
	// final makes its outcome that of the run's request, unless that is errConflict.
	final bool
	done  chan error
}

// submit passes a step through a batch. If failure is set, that is its outcome.
func (g *background) submit(s *step, failure error) error {
	r := g.template
	s.background, s.done, r.step, r.err = g, make(chan error, 1), s, failure
	if err := g.call(func(context.Context) { g.e.clients.queue = append(g.e.clients.queue, &r) }); err != nil {
		return err
	}
	select {
	case err := <-s.done:
		return err
	case <-g.ctx.Done():
		<-g.e.stopped // until then a batch may be using the workspace
		return notApplied(errStopped)
	}
}

// program returns what a batch runs for the step.
func (s *step) program(tx *Tx, _ [][]byte) ([]byte, error) {
	switch tx.merges = s.background; {
	case s.landed:
		return nil, ErrUnblocked
	case s.body == nil:
		return nil, nil
	}
	answer := s.body(tx)
	if errors.Is(tx.err, errLocked) && !errors.Is(tx.err, errArriving) { // it holds a CPU and memory, which the lock's holder may need
		s.want(nil)
		tx.err = errConflict
	}
	return answer, nil
}

func (g *background) pin(key []byte) {
	if name := string(key); !g.pins[name] {
		g.pins[name] = true
		g.e.backgrounds.pins[name]++
	}
}

// letGo drops the run's locks and snapshot, and optionally its pins.
func (g *background) letGo(unpin bool) {
	all := &g.e.backgrounds
	g.unlock()
	all.close(g)
	if !unpin {
		return
	}
	for key := range g.pins {
		if all.pins[key]--; all.pins[key] == 0 {
			delete(all.pins, key)
		}
	}
	clear(g.pins)
}

// land ends the run for the executor. Its goroutine may take a moment to notice.
func (g *background) land() {
	g.landed = true
	g.stop()
	g.letGo(true)
}

func argBytes(args [][]byte) (size int) {
	const sliceBytes = 24
	for _, arg := range args {
		size += sliceBytes + len(arg)
	}
	return size
}
