package txn

import (
	"context"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// resignTimeout bounds an executor's last write-back.
const resignTimeout = 3 * time.Second

// takeOver fences the previous executor, and completes its commits.
//
// A new executor never keeps the claim of an earlier one, because a late release by that one would erase a commit.
// A claim on a key in the journal is written back and released here, before any request runs. Any other claim has
// no pending commit. The first batch that reads such a key replaces the claim with its own ([cache.ReadKey]), and
// the sweeper's scan makes a batch read them all.
func (e *executor) takeOver(ctx context.Context) error {
	replaced := e.journal.Executor
	if replaced == e.l.node.Name() {
		replaced = ""
	}
	e.afterFailure = replaced != ""

	unclean, err := e.journal.Fence(ctx, e.l.node.Name())
	if err != nil {
		return err
	}
	e.sweeper.TakeOver(&e.journal.Head)
	if unclean {
		e.sweeper.Leftovers.RequestScan()
	}
	if err := e.register(ctx); err != nil { // after the fence, so that no pause can reach the previous executor instead
		return err
	}

	if err := e.replay(ctx); err != nil {
		return err
	}
	// Pages stay in the cache and in the journal until the next checkpoint.
	if err := e.writer.ReleaseKeys(ctx); err != nil {
		return err
	}
	e.listings.Start(e.journal.Epoch)

	var asking sync.WaitGroup
	asking.Go(func() { e.space.Measure(ctx, 0) })
	if e.at.number == 0 {
		asking.Go(func() { e.exports.Resume(ctx) })
	}
	e.collectWaiters(ctx, replaced)
	asking.Wait()
	e.l.store.Before(StepServe)
	e.sessions.AnswerFrames()
	return nil
}

// register adds the executor's journal to the registry, and learns whether it is paused. It runs between batches.
func (e *executor) register(ctx context.Context) error {
	if e.at.number == 0 {
		return nil
	}
	registry, err := e.l.store.ChangeRegistry(ctx, storage.AddJournal, uint64(e.at.number))
	if err != nil {
		return err
	}
	e.updatePause(len(registry.Pauses) > 0)
	return nil
}

// updatePause is the only function that changes the executor's pause state.
func (e *executor) updatePause(open bool) { e.pause = e.pause.Next(open, e.migration.pulling()) }

func (e *executor) replay(ctx context.Context) error {
	e.l.store.Before(StepReplay)
	r := journal.Replay{
		Store:       e.l.store,
		Journal:     e.journal,
		Cache:       e.cache,
		Sessions:    e.sessions,
		Writer:      e.writer,
		Logger:      e.l.cfg.Logger,
		CacheLimit:  e.cacheLimit,
		PageChanged: e.sweeper.Trees.Committed,
	}
	return r.Run(ctx)
}

// collectWaiters queues the requests that were blocked at the previous executor first, oldest first.
// Those of a node that is slow to send them only keep their place among the waiters that remain.
//
// It answers frames before their requests have run, as far as memory allows. A relay carries one frame at
// a time, and so does an origin, so an unanswered frame would hold up the waiters behind it.
func (e *executor) collectWaiters(ctx context.Context, replaced string) {
	awaited := map[uint64]bool{}
	for _, answer := range e.l.members.AskAll(ctx, append(e.at.message(format.WaitersMessage), replaced...)) {
		if sessionID := answer.Uint(); sessionID != 0 {
			awaited[sessionID] = true
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*format.Heartbeat)
	defer cancel()
	memory := e.l.cfg.Memory.SmallBytes()
	for len(awaited) > 0 && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case x := <-e.frames:
			if !e.sessions.Accept(x) {
				continue
			}
			size := 0
			for i := range x.Requests {
				size += format.ListBytes(x.Requests[i].Args)
			}
			if len(x.Requests) < format.FrameRequests && size < format.FrameBytes { // otherwise more may follow
				delete(awaited, x.Session)
			}
			memory -= size
			if memory > 0 && len(awaited) > 0 {
				e.sessions.AnswerEarly(x)
			}
		}
	}
	e.sessions.SortByTicket()
}

// resign leaves nothing for a successor to recover, unless it fails. The executor has stopped serving.
func (e *executor) resign(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resignTimeout)
	defer cancel()
	if err := e.writer.ReleaseAll(ctx); err != nil {
		return err
	}
	if e.journal.HasSegments() {
		// The segments are deleted while the head is still unclean. After a crash, the successor's scan finds them.
		if err := e.truncate(ctx); err != nil {
			return err
		}
	}
	e.journal.Executor = ""
	e.journal.Unclean = e.afterFailure || !e.knowsAllClaims() || e.sweeper.Trees.AnyArriving()
	return e.truncate(ctx)
}

// knowsAllClaims reports whether the journal has no claims but those in the cache.
func (e *executor) knowsAllClaims() bool { return e.sweeper.Leftovers.None() && !e.migration.pulling() }
