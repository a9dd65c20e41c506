package txn

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/export"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
	"github.com/thunderdb/thunderdb/txn/keyspace"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/rewind"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/sweep"
)

// An executor with nothing to look after checks its epoch only in one of idleCheckEvery periods.
const idleCheckEvery = 4

// executor is one epoch's state. After any failure to commit, all of it is discarded, and a new executor recovers
// from the journal. Only the goroutine in run uses it, unless a comment says otherwise.
type executor struct {
	l  *Layer
	at *endpoint

	journal  *journal.Journal
	cache    *cache.Cache
	sessions *session.Table
	writer   *journal.Writer
	space    *journal.SpaceEstimate
	sweeper  *sweep.Sweeper
	exports  *export.Saved
	// listings may be used by any goroutine.
	listings *rewind.Recorder

	backgrounds backgrounds
	priorities  priorities
	migration   migration
	pause       keyspace.PauseState
	// linger waits for the origins that the last batch has answered.
	linger origin.Linger
	// peekFrom is the first batch that may peek again.
	peekFrom uint64
	// lastClaim numbers the claims.
	lastClaim uint64
	// periods counts the periods of maintenance.
	periods int
	// handOver says since when another node should be the executor.
	handOver handOver
	// overflow is the memory that the cache takes beyond its share, and overflowBytes its size.
	overflow      *work.Lease
	overflowBytes int
	// afterFailure is set if the previous executor was on another node, and did not resign. Its last writes may
	// appear only when that node returns, which is often why this executor resigns. So the next one must scan too.
	afterFailure bool

	// helpers has the goroutines that must end before the executor does.
	helpers sync.WaitGroup
	// deletions has the helpers that are making their first try to delete segments.
	deletions segmentDeletions
	mailbox
}

// mailbox is how other goroutines reach an executor.
type mailbox struct {
	frames chan *session.Exchange
	// submitted counts the frames without a reply.
	submitted atomic.Int32
	// calls run on the executor's goroutine, between batches.
	calls chan func(context.Context)
	// stopped is closed once the executor runs no more batches.
	stopped chan struct{}
	// ended is closed once it has ended, for the reason in cause.
	ended chan struct{}
	cause error
}

func newExecutor(at *endpoint, replaced *format.Head) *executor {
	l := at.l
	e := &executor{
		l:           l,
		at:          at,
		journal:     journal.New(l.store, at.number, replaced),
		cache:       cache.New(),
		sessions:    session.NewTable(l.node.Name()),
		listings:    rewind.NewRecorder(l.node.AdvanceClock),
		backgrounds: newBackgrounds(),
		priorities:  priorities{},
		migration:   newMigration(),
		overflow:    l.cfg.Memory.Empty(work.Large),
		mailbox: mailbox{
			frames:  make(chan *session.Exchange),
			calls:   make(chan func(context.Context)),
			stopped: make(chan struct{}),
			ended:   make(chan struct{}),
		},
	}
	e.space = journal.NewSpaceEstimate(journal.SpaceConfig{
		Journal:   at.number,
		Node:      &l.node,
		Members:   l.members,
		Homes:     l.homes,
		MaxInline: min(l.cfg.Inline.Hard, l.cfg.MaxValue),
	})
	e.sweeper = sweep.New(sweep.Config{
		Journal: at.number,
		Node:    &l.node,
		Store:   l.store,
		Members: l.members,
		Client:  l.client,
		Space:   e.space,
	})
	e.writer = journal.NewWriter(journal.WriterConfig{
		Store:      l.store,
		Cache:      e.cache,
		Journal:    e.journal,
		Sessions:   e.sessions,
		Space:      e.space,
		Logger:     l.cfg.Logger,
		Now:        l.node.Now,
		CacheLimit: e.cacheLimit,
		Spawn:      e.helpers.Go,
		Pinned:     e.backgrounds.pinned,
		PagesFreed: e.sweeper.PagesFreed,
		TreeLeft:   e.treeLeft,
	})
	e.exports = &export.Saved{
		Store:   l.store,
		Cache:   e.cache,
		Members: l.members,
		Head:    &e.journal.Head,
		Owner:   e.sweeper.Trees.Owner,
		Storage: l.inboxes.Storage,
	}
	return e
}

// submit returns the reply to the frame in a message. Any goroutine may call it.
func (e *executor) submit(ctx context.Context, message []byte, local bool) (*format.Reply, error) {
	frame, err := format.DecodeFrame(message[1:])
	if err != nil {
		return nil, err
	}
	x := session.NewExchange(ctx, frame, local)
	e.submitted.Add(1)
	defer e.submitted.Add(-1)
	select {
	case e.frames <- x:
		return x.Wait(ctx)
	case <-e.ended:
		return nil, format.NotApplied(e.cause)
	case <-ctx.Done():
		return nil, format.NotApplied(ctx.Err())
	}
}

// call runs f on the executor's goroutine, between batches, unless ctx ends first. It reports whether f has run.
// Only other goroutines may call it.
func (e *executor) call(ctx context.Context, f func(context.Context)) bool {
	done := make(chan struct{})
	call := func(ctx context.Context) {
		defer close(done)
		f(ctx)
	}
	select {
	case e.calls <- call:
		<-done
		return true
	case <-ctx.Done():
		return false
	}
}

// run is an executor's life. It takes over, and serves until it is deposed, hands over, or ctx ends.
func (e *executor) run(ctx context.Context) {
	log := e.l.cfg.Logger
	working, stop := context.WithCancel(ctx)
	defer stop()
	err := e.takeOver(working)
	tookOver := err == nil
	e.at.noteTakeover(err)
	if tookOver {
		e.l.stats.takeovers.Add(1)
		log.Info("this node is now the transaction executor", "journal", e.at.number)
		e.helpers.Go(func() { e.sweeper.Sweep(working) })
		e.helpers.Go(func() { e.sweeper.RemoveLeftovers(working) })
		err = e.serve(working)
	}

	if ctx.Err() != nil || errors.Is(err, errHandOver) {
		e.exports.Drain() // first, because failed frames can start a successor
	}
	e.sessions.FailFrames(err, e.journal.Doubtful)
	stop()
	close(e.stopped)
	if e.backgrounds.staging > 0 {
		e.sweeper.Leftovers.RequestScan() // the next executor's scan finds their segments
	}
	e.helpers.Wait()

	voluntary := ctx.Err() != nil || errors.Is(err, errHandOver)
	switch {
	case !tookOver:
		log.Debug("cannot become the transaction executor", "journal", e.at.number, "error", err)
	case voluntary && !e.journal.Doubtful:
		if err := e.resign(ctx); err != nil {
			log.Info("the next transaction executor will recover from the journal", "error", err)
			e.at.deposed.Store(true)
		}
		e.at.resigned.Store(new(time.Now()))
	default:
		log.Warn("this node is no longer the transaction executor", "journal", e.at.number, "error", err)
		e.at.deposed.Store(true)
	}
	e.end(err)
}

func (e *executor) end(cause error) {
	e.cause = cause
	e.exports.Close()
	e.overflow.Release()
	e.sessions.Close()
	e.at.gauges.reset()
	e.at.current.CompareAndSwap(e, nil)
	close(e.ended)
}

// alwaysReady is a closed channel.
var alwaysReady = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// serve is the executor's loop. It returns why the executor must stop.
func (e *executor) serve(ctx context.Context) error {
	tick := time.NewTicker(format.Period)
	defer tick.Stop()
	var invariants checker
	writeBacks := task.New(ctx, nil, task.Spec{Name: "writing back transactions"})
	for {
		priorityEnds := e.priorities.advance(e.sessions)
		var proceed <-chan struct{}
		frames := e.frames
		if e.writer.Behind() {
			frames = nil // this is the backpressure on origins
		} else if e.sessions.Busy() {
			proceed = alwaysReady
		}

		var err error
		select {
		case <-ctx.Done():
			return format.ErrStopped
		case x := <-frames:
			e.sessions.Accept(x)
			err = e.runBatch(ctx)
		case <-proceed:
			err = e.runBatch(ctx)
		case <-priorityEnds:
		case call := <-e.calls:
			call(ctx)
		case p := <-e.writer.Progressed():
			e.writer.Advance(p)
		case wb := <-e.writer.Finished():
			e.writer.Finish(wb)
			writeBacks.Report(e.writer.Err())
		case <-tick.C:
			err = e.maintain(ctx)
			if e.writer.Err() == nil { // An empty write-back finishes at once.
				writeBacks.Report(nil)
			}
		}

		if err == nil {
			e.runWaitingCalls(ctx) // The select could prefer several more batches to them.
		}
		e.writer.StartIfUrgent(ctx)
		e.account()
		if err != nil {
			return err
		}
		e.deleteSegments(ctx) // at once, because a full store has little space for them
		if invariant.Enabled {
			invariants.afterTurn(e)
		}
	}
}

// runWaitingCalls lets many background runs advance between two batches, but not so many that the next is late.
func (e *executor) runWaitingCalls(ctx context.Context) {
	for began := time.Now(); time.Since(began) < minTime; {
		select {
		case call := <-e.calls:
			call(ctx)
		default:
			return
		}
	}
}

// now returns the time for transactions, in Unix milliseconds.
func (e *executor) now() int64 { return e.journal.Monotonic(e.l.node.Now()) }

// cacheLimit returns the executor's share of the node's cache.
func (e *executor) cacheLimit() int {
	return e.l.cfg.Cache / max(1, int(e.l.endpoints.executors.Load()))
}

// account charges the pool for what the cache holds beyond its share, and for the snapshots of exports and listings.
func (e *executor) account() {
	e.cache.Trim(e.cacheLimit())
	over := max(0, e.cache.Bytes()-e.cacheLimit()) + e.exports.Bytes() + e.listings.Bytes()
	if over != e.overflowBytes {
		e.overflowBytes = over
		e.overflow.Set(over)
	}
}

// maintain does the work of each period.
func (e *executor) maintain(ctx context.Context) error {
	if e.handsOver() {
		return errHandOver
	}
	if e.hasLongWork() {
		e.l.node.NoteLongWork()
	}
	if e.pause != keyspace.Running {
		_ = e.register(ctx) // after an error it stays paused
	}
	e.periods++
	e.sessions.Expire()
	e.exports.Maintain()
	e.listings.Expire()
	e.wakeExpired()
	e.space.Refresh(ctx, e.periods, e.helpers.Go)
	if e.writer.StartPeriodic(ctx, len(e.backgrounds.pins)) {
		e.at.gauges.claims.Store(int64(e.cache.Claims())) // This visits all cached keys too.
	}
	e.at.gauges.journalBytes.Store(int64(e.journal.Bytes))

	idle := len(e.cache.Keys)+e.sessions.CountAwaited()+e.journal.Bytes == 0
	if idle && e.periods%idleCheckEvery != 0 {
		return nil
	}
	// This batch notices a rival, and a blind write over a claim that has waiters.
	e.sessions.Recheck = true
	return e.runBatch(ctx)
}

// checker checks an executor's invariants in test builds, between the turns of its loop. It visits the whole state
// after every turn while that is small, and otherwise after a number of turns that is proportional to its size.
type checker struct {
	// previous is the journal's head after the previous turn.
	previous format.Head
	// credit is how many items the turns since the last visit have paid for.
	credit int
}

func (c *checker) afterTurn(e *executor) {
	const itemsPerTurn = 128
	e.journal.Check(&c.previous)
	c.previous = e.journal.Head

	c.credit += itemsPerTurn
	if len(e.cache.Keys)+len(e.cache.Pages)+e.sessions.Len() > c.credit {
		return
	}
	c.credit = 0
	e.cache.Check()
	e.sessions.Check()
}
