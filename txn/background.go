package txn

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// A request that exceeds its allowance starts again on a goroutine of its own, with memory from the node's pool and
// a private workspace (background_read.go). Then it claims the keys that it has written, a few per batch
// (background_commit.go), and a last batch merges its writes if what it has read is unchanged (merge.go).
//
// Otherwise it runs again (background_retry.go). If it has only read a few keys, it gets them all from one batch. If
// not, it locks them all (background_locked.go, locks.go), for at most about twice as long as it has just run.
// A run with a range also locks that, for its whole next attempt (range_lock.go).

const (
	// ErrNoCPU is returned for a transaction that has spent most of its time waiting for a CPU.
	ErrNoCPU   = kv.Refusal("TRYAGAIN the transaction was aborted, nothing was changed: " + work.NoCPUText)
	errTooSlow = kv.Refusal("ERR the transaction was aborted, nothing was changed: it exceeded the time limit")

	// fairRun is how much time a transaction must have used itself before it is blamed for missing its deadline.
	fairRun = format.RequestTimeout / 2
	// secondTry is the additional time of a command such as MSET that has missed its deadline.
	secondTry = 2 * format.RequestTimeout
	// argBytesPerKey is how many bytes of arguments explain as much waiting as one key.
	argBytesPerKey = 1 << 10
	// loggedRun is the duration from which a run appears in the log.
	loggedRun = time.Second
	// firstGuess is how many keys a background run fetches one by one before it starts to guess.
	firstGuess = 8
)

var errDelayed = format.NotApplied(errors.New("the transaction has waited for the executor or the replicas until too little time was left to run it"))

// background is a request that runs beside the batches.
type background struct {
	e *executor
	// owner is the request. Only the executor's goroutine may look inside, so template has a copy.
	owner    *session.Request
	template session.Request
	// ctx is the executor's context. stop ends the run's own, and expired is closed once that has ended.
	ctx     context.Context
	stop    context.CancelFunc
	expired <-chan struct{}
	// started is when the run was detached. lastReceipt and epoch are the journal's at that time.
	started     time.Time
	lastReceipt kv.Receipt
	epoch       uint64
	// times only records where the run's time goes.
	times work.Holder

	runState
	holdings
}

// runState belongs to the run's goroutine, and to the executor's while the run waits for a call or a step.
type runState struct {
	task *work.Task
	attemptState
	contention
	// took is the time of the last attempt's program, and running that of all attempts without their fetches.
	took, running time.Duration
	// longestStep is the longest wait for a step to pass through a batch, or for other runs.
	longestStep time.Duration
	// announced counts the keys and pages that all attempts have asked to be fetched.
	announced int
	// foundKeys is the most keys that an attempt has found by guessing. It is 0 if the request has declared them.
	foundKeys int
	// The program starts to guess once fetches, the number of its waits for keys, reaches guessAfter.
	fetches, guessAfter int
}

// attemptState is the part of runState that each attempt starts afresh.
type attemptState struct {
	w    *workspace
	view *cache.View
	// tombstonesSince is the time from which tombstones are kept during the attempt, space permitting.
	tombstonesSince int64
	// requested has the keys that the program has fetched, and changed those that have caused a conflict.
	requested, changed []string
	// completed is set once the program has run to its end.
	completed bool
	// locked is set once the attempt has locked the wanted keys, and frozenEarly if it took effect at that moment.
	locked, frozenEarly bool
	// locksRanges is set once it has taken the executor's rangeLock, and scannedLate once its program has scanned.
	locksRanges, scannedLate bool
	// lockedUntil is zero unless the program runs under locks.
	lockedUntil time.Time
	// claimsFreshUntil is zero unless the attempt has claimed its keys before the program ran.
	claimsFreshUntil time.Time
}

// holdings is what the executor keeps for a background run. Only the executor's goroutine changes it.
type holdings struct {
	locks []string
	// frozenAt is the time at which the run has frozen its keys, or 0.
	frozenAt int64
	// frozenStamp is the stamp of that moment; see package rewind.
	frozenStamp uint64
	// place is nil unless the run is in the queue of runs on many keys.
	place *queuePlace
	// pins has the keys that stay cached and claimed.
	pins map[string]bool
	// openView is nil unless the executor saves pages for the run.
	openView *cache.View
	// staged is nil unless the run has journal segments that no commit refers to.
	staged *format.Span
	// finished is set once the executor ignores the run. Its goroutine may take a moment to notice.
	finished bool
}

// backgrounds is the executor's state of all background runs.
type backgrounds struct {
	// active has the runs in progress.
	active map[*background]bool
	// lastLongCommit is the journal's seq when the last long run ended.
	lastLongCommit uint64

	locks  map[string]keyLock
	ranges rangeLock
	// awaitingLocks has the runs that wait for many locks, oldest first.
	awaitingLocks []*background
	// lastInQueue has the last place in the queue for each key.
	lastInQueue map[string]*queuePlace
	// backlog is the work of the runs in the queue, as a number of keys.
	backlog atomic.Int64
	// pins counts the runs that have pinned each key.
	pins  map[string]int
	views cache.Views
	// staging counts the runs that have staged segments.
	staging int
}

func newBackgrounds() backgrounds {
	return backgrounds{
		active:      map[*background]bool{},
		locks:       map[string]keyLock{},
		lastInQueue: map[string]*queuePlace{},
		pins:        map[string]int{},
		views:       cache.Views{},
	}
}

func (all *backgrounds) pinned(key string) bool { return all.pins[key] > 0 }

// deadlineMargin returns how early a run with some time left stops, so that its origin learns that nothing was changed.
func deadlineMargin(left time.Duration) time.Duration { return min(left/5, 2*time.Second) }

// detach starts a request in the background, or returns why it cannot.
func (e *executor) detach(ctx context.Context, r *session.Request) error {
	argBytes, err := r.KeepArgs(e.l.cfg.Memory)
	if err != nil {
		return err
	}
	deadline := r.Deadline
	if r.Waits() {
		deadline = time.Now().Add(timelimit.Of(format.RequestTimeout))
	}
	g := &background{
		e:           e,
		owner:       r,
		template:    session.Request{Request: r.Request, Session: r.Session, Deadline: deadline, MaxAnswer: r.MaxAnswer},
		ctx:         ctx,
		started:     time.Now(),
		lastReceipt: e.journal.Receipt,
		epoch:       e.journal.Epoch,
		holdings:    holdings{pins: map[string]bool{}},
	}
	limited, stop := context.WithDeadline(work.WithHolder(ctx, &g.times), deadline.Add(-deadlineMargin(time.Until(deadline))))
	g.stop = stop
	g.expired = limited.Done()
	e.sessions.Detach(r, g)
	e.backgrounds.active[g] = true
	e.l.stats.background.Add(1)
	e.helpers.Go(func() {
		defer stop()
		g.wanted = declaredKeys(&g.template.Request)
		began := time.Now()
		lease, err := e.l.cfg.Memory.Run(limited, argBytes, g.attempts)
		lease.Release()
		if err != nil {
			_ = g.submitWithError(&backgroundStep{final: true}, g.explain(err, time.Since(began))) // it fails only if nobody waits for it
		}
	})
	return nil
}

// explain returns the error for the client of a run that has failed after some time.
func (g *background) explain(err error, ran time.Duration) error {
	switch {
	case !errors.Is(err, work.ErrDeadline):
		return err
	case g.template.Woken():
		return format.NotApplied(err) // it keeps waiting
	case g.deservesSecondTry():
		return NeedsTimeError(secondTry / format.TimePerKey)
	case errors.Is(err, work.ErrNoCPU):
		return ErrNoCPU
	case g.conflicts > 0:
		return errConflict
	case g.lackedTimeForKeys():
		return NeedsTimeError(2 * g.foundKeys)
	case g.ownTime(ran) < fairRun:
		return errDelayed
	}
	return errTooSlow
}

// deservesSecondTry reports whether a run that has missed its deadline should be sent again. Unlike a script, a
// command such as MSET has a bounded amount of work, so it is late only because the cluster is busy.
func (g *background) deservesSecondTry() bool {
	hadMoreTime := g.template.Left > format.RequestTimeout+secondTry/2
	return g.template.Program == format.MultiKeyProgram && g.extensible() && !hadMoreTime
}

// lackedTimeForKeys reports whether the run would have had much more time if its request had declared all its keys.
func (g *background) lackedTimeForKeys() bool {
	granted := max(0, g.template.Left-format.RequestTimeout)
	return g.extensible() && g.foundKeys > int(granted/format.TimePerKey)+maxKeys
}

// ownTime returns how much of a run's time was due to the transaction. That includes its waits as far as its size
// explains them, but never the longest wait for the executor, which may have lasted through an outage.
func (g *background) ownTime(ran time.Duration) time.Duration {
	waited := max(0, ran-g.running-g.longestStep)
	size := g.announced + format.ListBytes(g.template.Args)/argBytesPerKey
	return g.running + min(waited, time.Duration(size)*format.TimePerKey)
}

// extensible reports whether the request's caller would send it again with more time.
func (g *background) extensible() bool { return g.template.Extensible && !g.template.Woken() }

// attempts runs the request until it has a result, or needs more memory.
func (g *background) attempts(task *work.Task) error {
	g.task = task
	defer func() { g.attemptState = attemptState{} }()
	for {
		err := g.attempt()
		if err == nil {
			return nil
		}
		task.SetUrgent(false)
		again := endingOf(err) == endConflict
		stopped := g.call(func(context.Context) {
			g.unlock()
			g.closeView()
			if !again {
				g.unpin()
				g.leaveQueue()
			}
			g.unstage(true)
		})
		if stopped != nil || !again {
			return err
		}
		g.e.l.store.Before(storage.StepRepeat)
		g.planRetry()
		g.attemptState = attemptState{}
		if _, err := task.Yield(); err != nil {
			_ = g.callIfActive(g.leaveQueue) // It may wait for memory next. Finish has left the queue otherwise.
			return err
		}
	}
}

// attempt runs the program on a new workspace, and commits. It returns errConflict if the run must start again.
func (g *background) attempt() error {
	since, unpin := g.e.l.node.PinTombstones()
	defer unpin()
	private := cache.New()
	private.Attempt = 1
	private.Run = 1
	g.w = new(g.e.newWorkspace(private, g.epoch))
	g.view = cache.NewView()
	g.tombstonesSince = since
	ctx, cancel := context.WithCancel(g.ctx)
	defer cancel()
	if err := g.prepare(ctx); err != nil {
		return err
	}

	tx, answer := g.timedExecute()
	g.mayDiscard = tx.reply.mayDiscard
	switch end := tx.ending(); {
	case end == endConflict, end == endLocked:
		return errConflict
	case errors.Is(tx.err, errDamaged) && !g.sawDamage:
		// A full store may purge the pages of a deleted tree without a commit, so a missing page gets a second try.
		g.sawDamage = true
		return errConflict
	case errors.Is(tx.err, errDamaged):
		g.e.l.NoteUnreadable(tx.damaged)
		return tx.err
	case tx.err != nil:
		return tx.err
	}
	g.completed = true
	if tx.blockedAgain() {
		tx.rollBack()
	}
	tx.keep()
	return g.commit(tx, answer)
}

// prepare gives an attempt its time, and what keeps it from repeating a conflict.
func (g *background) prepare(ctx context.Context) error {
	if len(g.scanned) > 0 {
		if err := g.lockRanges(g.scanned); err != nil {
			return err
		}
	}
	switch {
	case g.reread != nil:
		return g.shareInBatch(g.reread)
	case len(g.wanted) > 0:
		return g.prepareLocked(ctx)
	}
	return g.idle(func() error {
		return g.call(func(context.Context) { g.w.now = g.e.now() })
	})
}

// idle calls f without holding a CPU.
func (g *background) idle(f func() error) (err error) {
	stopped := g.task.Idle(func() { err = f() })
	return cmp.Or(stopped, err)
}

// timedExecute is execute with the statistics.
func (g *background) timedExecute() (*Tx, Answer) {
	l := g.e.l
	began := time.Now()
	g.e.at.busy.start()
	defer g.e.at.busy.stop()
	l.stats.longRunning.start()
	defer l.stats.longRunning.stop()
	tx, answer := g.execute()
	g.lockedUntil = time.Time{}
	g.took = time.Since(began)
	g.running += g.took
	g.times.Spend(work.Times{Running: g.took})
	if g.took >= loggedRun && l.logged.Allow(g.template.Program) {
		l.cfg.Logger.Info("a long transaction has run in the background; `thunderdb top` shows its command and client", "took", g.took)
	}
	return tx, answer
}

// execute runs the program until a run has not guessed.
func (g *background) execute() (*Tx, Answer) {
	r := &g.template
	w := g.w
	g.guessAfter = firstGuess
	for {
		g.fetches = 0
		tx := &Tx{
			ctx:   g.ctx,
			w:     w,
			host:  g,
			meter: backgroundMeter{g.task, g},
			id:    w.cache.Run,
			scope: scope{group: r.Group},
			woken: r.Woken(),
		}
		answer := tx.execute(w.l.cfg.Programs[r.Program], r)
		if !tx.guesses.made {
			return tx, answer
		}
		g.fetchGuessed(tx)
		if tx.err != nil {
			return tx, Answer{}
		}
	}
}

// fetchGuessed discards a run that has guessed, and fetches the keys that it has found.
func (g *background) fetchGuessed(tx *Tx) {
	w := g.w
	tx.Reset()
	tx.err = nil
	tx.guesses = guesses{}
	w.cache.Attempt++
	w.keys = nil
	g.foundKeys = max(g.foundKeys, len(w.cache.Keys)+w.missed.Len())
	if w.missed.Len() <= g.guessAfter { // each key seems to depend on the one before
		g.guessAfter *= 4
	}
	// These two abort the run if its task has failed.
	_, _ = tx.Yield()
	tx.chargeData()
	for tx.err == nil {
		name, ok := w.missed.First(storage.Key)
		if !ok {
			return
		}
		tx.Abort(g.fetch(tx, name))
	}
}

// call runs f on the executor's goroutine, between batches.
func (g *background) call(f func(context.Context)) error {
	if !g.e.call(g.ctx, f) {
		return format.NotApplied(format.ErrStopped)
	}
	return nil
}

// callIfActive is like call, but fails without running f if the executor has finished the run.
func (g *background) callIfActive(f func()) error {
	var refused error
	err := g.call(func(context.Context) {
		if g.finished {
			refused = ErrUnblocked
			return
		}
		f()
	})
	return cmp.Or(err, refused)
}

// backgroundStep is the part of a background run that needs a batch. A request of its own carries it there.
type backgroundStep struct {
	run *background
	// body runs in the batch. It may be nil.
	body func(*Tx) []byte
	// shares has the keys to give to the run, as the batch leaves them.
	shares []string
	// locks has the keys to lock once the batch has succeeded.
	locks []string
	// waitsForLocks parks the step if it meets another run's lock. Its own run must hold neither a lock nor a CPU.
	waitsForLocks bool
	// final makes the step's outcome that of the run's request, unless that is a conflict.
	final bool
	done  chan error
}

// newStep returns a step without an answer.
func newStep(body func(*Tx)) *backgroundStep {
	return &backgroundStep{body: func(tx *Tx) []byte {
		body(tx)
		return nil
	}}
}

// Owner implements [session.Step].
func (s *backgroundStep) Owner() *session.Request { return s.run.owner }

func stepOf(carrier *session.Request) *backgroundStep { return carrier.Step.(*backgroundStep) }

// program is what a batch runs for the step.
func (s *backgroundStep) program(tx *Tx, _ [][]byte) ([]byte, error) {
	tx.merges = s.run
	if s.run.finished {
		return nil, ErrUnblocked
	}
	if s.body == nil {
		return nil, nil
	}
	answer := s.body(tx)
	if tx.ending() == endLocked && !s.waitsForLocks { // The lock's holder may need the run's CPU or its locks.
		tx.err = errConflict
	}
	return answer, nil
}

// submit passes a step through a batch, and waits for that.
func (g *background) submit(s *backgroundStep) error {
	defer g.noteWait(time.Now())
	return g.submitWithError(s, nil)
}

// await is like submit, but frees the run's CPU meanwhile.
func (g *background) await(s *backgroundStep) error {
	if err := g.idle(func() error { return g.submit(s) }); err != nil {
		return err
	}
	_, err := g.task.Yield()
	return err
}

func (g *background) noteWait(began time.Time) { g.longestStep = max(g.longestStep, time.Since(began)) }

// submitWithError is like submit. Unless failure is nil, that is the step's outcome.
func (g *background) submitWithError(s *backgroundStep, failure error) error {
	s.run = g
	s.done = make(chan error, 1)
	carrier := g.template
	carrier.Step = s
	carrier.Err = failure
	if err := g.call(func(context.Context) { g.e.sessions.EnqueueStep(&carrier) }); err != nil {
		return err
	}
	select {
	case err := <-s.done:
		return err
	case <-g.ctx.Done():
		<-g.e.stopped // until then a batch may be using the workspace
		return format.NotApplied(format.ErrStopped)
	}
}

// The remaining methods run on the executor's goroutine.

// Finish implements [session.Run].
func (g *background) Finish() {
	g.finished = true
	g.e.backgrounds.noteEnd(g, g.e.journal.Seq)
	g.stop()
	g.unlock()
	g.closeView()
	g.unpin()
	g.leaveQueue()
}

func (g *background) closeView() {
	g.e.backgrounds.views.Close(g.openView)
	g.openView = nil
}

func (g *background) pin(key []byte) {
	if name := string(key); !g.pins[name] {
		g.pins[name] = true
		g.e.backgrounds.pins[name]++
	}
}

func (g *background) unpin() {
	counts := g.e.backgrounds.pins
	for name := range g.pins {
		counts[name]--
		if counts[name] == 0 {
			delete(counts, name)
		}
	}
	clear(g.pins)
}
