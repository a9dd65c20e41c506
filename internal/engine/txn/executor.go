package txn

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/base/work"
)

const (
	// maintainEvery is the period of write-backs and other background work.
	maintainEvery = 500 * time.Millisecond
	// An executor with nothing to look after checks its epoch only in one of so many periods.
	idleCheckEvery = 4
	// handOverAfter is how long an executor stays on a node that does not coordinate the head.
	handOverAfter = 10 * time.Second
	// storageTimeout bounds each small request to the node, and resignTimeout the last write-back.
	storageTimeout, resignTimeout = 5 * time.Second, 3 * time.Second
)

var (
	errDeposed  = errors.New("another node has become the transaction executor")
	errHandOver = errors.New("the transaction executor is moving to another node")
)

// executor is one epoch's state. After any failure to commit, all of it is discarded, and a new
// executor recovers from the journal. Only the goroutine in run uses it, unless a field says otherwise.
type executor struct {
	l       *Layer
	at      *endpoint
	journal journal
	cache   cache
	clients clients
	writer  writer
	room    room
	sweeper sweeper

	backgrounds     backgrounds
	migration       migration
	pausing, paused bool // it starts no pulls, and it commits only handoffs; see pause.go
	// overflow is the memory that the cache takes beyond its share, until it is written back.
	overflow    *work.Lease
	overflowing int // its size
	snapshots   snapshots
	leftovers   leftovers
	linger      linger         // for the origins that the last batch has answered
	misplaced   time.Time      // since when the node has not coordinated the head, or the journal is unused
	background  sync.WaitGroup // ends before the executor does

	// For other goroutines:
	frames    chan *exchange
	submitted atomic.Int32  // counts the frames without a reply
	stopped   chan struct{} // closed once it runs no more batches
	ended     chan struct{}
	cause     error // set before ended is closed
}

// exchange is a frame that waits for its reply.
type exchange struct {
	*frame
	sent    time.Time
	local   bool     // see router.serve
	blocked []result // notices for the reply
	done    chan struct{}
	reply   *reply
	err     error
}

func newExecutor(at *endpoint, replaces *head) *executor {
	l := at.l
	e := &executor{l: l, at: at, migration: newMigration(), cache: newCache(), clients: newClients(), snapshots: snapshots{}, frames: make(chan *exchange), ended: make(chan struct{})}
	e.backgrounds, e.overflow, e.stopped = newBackgrounds(), l.cfg.Memory.Empty(work.Large), make(chan struct{})
	e.journal.number, e.journal.epoch, e.journal.executor = at.number, replaces.epoch, replaces.executor
	e.writer.finished, e.room.short = make(chan *job, 1), make(chan int, 1)
	return e
}

// submit returns the reply to a frame.
func (e *executor) submit(ctx context.Context, f *frame, local bool) (*reply, error) {
	x := &exchange{frame: f, sent: time.Now(), local: local, done: make(chan struct{})}
	// The peer protocol has taken the time in transit off the deadline.
	if deadline, ok := ctx.Deadline(); ok && deadline.Sub(x.sent) < f.timeout() {
		x.sent = deadline.Add(-f.timeout())
	}
	e.submitted.Add(1)
	defer e.submitted.Add(-1)
	select {
	case e.frames <- x:
	case <-e.ended:
		return nil, notApplied(e.cause)
	case <-ctx.Done():
		return nil, notApplied(ctx.Err())
	}
	select {
	case <-x.done:
		return x.reply, x.err
	case <-ctx.Done():
		return nil, uncertain(ctx.Err())
	}
}

// run takes over, and serves until it is deposed or ctx ends.
func (e *executor) run(ctx context.Context) {
	working, stop := context.WithCancel(ctx)
	defer stop()
	err := e.takeOver(working)
	serving := err == nil
	if serving {
		e.l.stats.takeovers.Add(1)
		e.l.cfg.Logger.Info("this node is now the transaction executor", "journal", e.at.number)
		e.background.Go(func() { e.sweep(working) })
		e.background.Go(func() { e.removeLeftovers(working) })
		err = e.serve(working)
	}
	e.clients.failAll(err, e.journal.doubtful)
	stop()
	close(e.stopped)
	if e.backgrounds.staging > 0 {
		e.leftovers.scans.Add(1) // the next executor's scan finds their segments
	}
	e.background.Wait()
	switch {
	case !serving:
		e.l.cfg.Logger.Debug("cannot become the transaction executor", "journal", e.at.number, "error", err)
	case !e.journal.doubtful && (ctx.Err() != nil || errors.Is(err, errHandOver)):
		e.resign(ctx)
		e.at.router.handedOver.Store(new(time.Now()))
	default:
		e.l.cfg.Logger.Warn("this node is no longer the transaction executor", "journal", e.at.number, "error", err)
		e.at.deposed.Store(true)
	}
	e.end(err)
}

func (e *executor) end(cause error) {
	e.cause = cause
	e.overflow.Release()
	for _, s := range e.clients.sessions {
		s.release()
	}
	e.at.claims.Store(0)
	e.at.journalBytes.Store(0)
	e.at.blockedKeys.Store(0)
	e.at.router.current.CompareAndSwap(e, nil)
	close(e.ended)
}

func (e *executor) serve(ctx context.Context) (err error) {
	tick := time.NewTicker(maintainEvery)
	defer tick.Stop()
	var invariants checker
	for err == nil {
		var proceed <-chan struct{}
		frames := e.frames
		if e.writer.behind(e) {
			frames = nil // backpressure
		} else if e.clients.busy() {
			proceed = closed
		}
		select {
		case <-ctx.Done():
			return errStopped
		case x := <-frames:
			e.accept(x)
			err = e.runBatch(ctx)
		case <-proceed:
			err = e.runBatch(ctx)
		case call := <-e.backgrounds.calls:
			call(ctx)
			e.backgrounds.runWaitingCalls(ctx)
		case job := <-e.writer.finished:
			e.finishWriteBack(job)
		case <-tick.C:
			err = e.maintain(ctx)
		}
		if e.writer.urgent(e) {
			e.startWriteBack(ctx)
		}
		e.startTreeHandoffs(ctx)
		if e.account(); err == nil {
			e.deleteSegments(ctx) // at once, because a full store has little space for them
		}
		if invariant.Enabled && err == nil {
			invariants.afterTurn(e)
		}
	}
	return err
}

// cacheLimit returns the executor's share of the node's cache.
func (e *executor) cacheLimit() int {
	return e.l.cfg.Cache / max(1, int(e.l.endpoints.executors.Load()))
}

// do runs one of the layer's own programs, starting at the executor's journal.
func (e *executor) do(ctx context.Context, program string, args ...[]byte) ([]byte, error) {
	return e.at.do(ctx, Request{Program: program, Args: args})
}

// account charges the pool for what the cache holds beyond its share, and for the snapshots of exports.
func (e *executor) account() {
	e.cache.trim(e.cacheLimit())
	over := max(0, e.cache.bytes()-e.cacheLimit())
	for _, s := range e.snapshots {
		over += s.bytes
	}
	if over != e.overflowing {
		e.overflowing = over
		e.overflow.Set(over)
	}
}

var closed = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// maintain does the periodic work.
func (e *executor) maintain(ctx context.Context) error {
	now := time.Now()
	if e.at.preferred() && !e.unused() {
		e.misplaced = time.Time{}
	} else if e.misplaced.IsZero() {
		e.misplaced = now
	} else if now.Sub(e.misplaced) > handOverAfter {
		return errHandOver
	}
	if e.pausing {
		_ = e.register(ctx) // otherwise it stays paused
	}
	e.clients.expire()
	e.wakeExpired(e.l.node.Now())
	e.room.refresh(ctx, e)
	e.startWriteBack(ctx)
	e.at.claims.Store(int64(e.cache.claims()))
	e.at.journalBytes.Store(int64(e.journal.bytes))
	if len(e.cache.keys)+len(e.clients.waiters)+e.journal.bytes == 0 && e.room.ticks%idleCheckEvery != 0 {
		return nil
	}
	// This batch notices a rival, and a blind write over a claim that has waiters.
	e.clients.recheck = true
	return e.runBatch(ctx)
}

// unused reports whether the journal is no home any more, and has nothing left to look after.
func (e *executor) unused() bool {
	if slices.Contains(e.l.placement().homes, e.at.number) {
		return false
	}
	// Segments may hold undelivered replies. Each takeover would restart the time for which those are kept.
	return len(e.cache.keys) == 0 && len(e.journal.spans) == 0 && !e.sweeper.any() && e.leftovers.none()
}

// resign leaves nothing for a successor to recover, if it can.
func (e *executor) resign(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resignTimeout)
	defer cancel()
	job := e.planWriteBack(true, func(*slot) bool { return true })
	job.run(ctx, e.l)
	e.finishWriteBack(job)
	err := job.err
	if err == nil && len(e.journal.spans)+len(e.journal.garbage) > 0 {
		// The segments are deleted while the head is still unclean. After a crash, the successor's scan finds them.
		err = e.truncate(ctx)
	}
	if err == nil {
		e.journal.executor = ""
		e.journal.unclean = e.leftovers.afterFailure || !e.leftovers.none() || len(e.migration.pulls) > 0
		err = e.truncate(ctx)
	}
	if err != nil {
		e.l.cfg.Logger.Info("the next transaction executor will recover from the journal", "error", err)
		e.at.deposed.Store(true)
	}
}

// truncate commits a head without the records that are written back, and deletes their segments. It is for an
// executor that has stopped serving.
func (e *executor) truncate(ctx context.Context) error {
	next := e.prepare(new(rope), nil, e.journal.now)
	if err := next.spill(ctx, e.l); err != nil {
		return err
	}
	if err := e.commit(ctx, next); err != nil {
		return err
	}
	garbage := e.journal.takeGarbage()
	if len(garbage) == 0 {
		return nil
	}
	e.l.cfg.Step(StepTruncate)
	return firstError(e.l.doAll(ctx, garbage))
}
