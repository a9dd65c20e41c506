package txn

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// This file has step 4 of a batch, and the executor's other writes to its journal.

// prepareCommit returns the commit of an attempt, or nil if that needs none.
func (b *batch) prepareCommit() *journal.Commit {
	items := b.cache.Changes(b.keys, b.pages)
	for i := range b.outcomes {
		// The result of a request that has written is committed with it, so that no successor runs it again.
		if o := &b.outcomes[i]; o.wrote && o.block == nil {
			items.ResultItem(&format.LoggedResult{Session: o.request.Session.ID, Result: o.result})
		}
	}
	truncates := b.e.sessions.Recheck && b.e.journal.Truncatable()
	if items.Len() == 0 && b.staged == nil && !truncates {
		return nil
	}
	return b.e.prepare(items, b.staged, b.now)
}

// prepare returns the commit that appends items, and then those in staged unless that is nil.
func (e *executor) prepare(items *format.Rope, staged *format.Span, now int64) *journal.Commit {
	record := journal.Record{Items: items, Staged: staged, Now: now, Trees: e.sweeper.Trees.Any() || len(e.cache.Pages) > 0}
	if e.journal.GivesUpResults() {
		record.Carried = e.sessions.LoggedThrough(e.journal.KeysThrough)
	}
	return e.journal.Prepare(record)
}

// commit is where a batch commits: one compare-and-swap replaces the journal's head, unless another executor has
// raised its epoch. After an error the executor must stop.
func (e *executor) commit(ctx context.Context, c *journal.Commit) error {
	if err := e.journal.Commit(ctx, c); err != nil {
		return err
	}
	e.sessions.LoggedAgain(c.Carried, e.journal.Seq)
	e.l.stats.commits.Add(1)
	return nil
}

// truncate commits a head without the records that are written back, and deletes their segments. It is for an
// executor that has stopped serving.
func (e *executor) truncate(ctx context.Context) error {
	next := e.prepare(new(format.Rope), nil, e.journal.Now)
	if err := next.Spill(ctx, e.l.store); err != nil {
		return err
	}
	if err := e.commit(ctx, next); err != nil {
		return err
	}
	garbage := e.journal.TakeGarbage()
	if len(garbage) == 0 {
		return nil
	}
	e.l.store.Before(StepTruncate)
	return storage.FirstError(e.l.store.DoAll(ctx, garbage))
}

// deleteSegments starts to delete the segments that the journal no longer needs.
func (e *executor) deleteSegments(ctx context.Context) {
	garbage := e.journal.TakeGarbage()
	if len(garbage) == 0 {
		return
	}
	tried := e.deletions.add()
	e.helpers.Go(func() {
		defer tried()
		e.l.store.Before(StepTruncate)
		deleting := task.New(ctx, nil, task.Spec{Name: "truncating the transaction journal", Impact: task.Warns})
		for {
			err := storage.FirstError(e.l.store.DoAll(ctx, garbage))
			deleting.Report(err)
			if err == nil {
				return
			}
			tried()
			if !sleep.For(ctx, format.Period) {
				e.sweeper.Leftovers.RequestScan() // the next executor's scan finds them
				return
			}
		}
	})
}

// segmentDeletions counts the deletions that may soon free space. Only the executor's goroutine may call its methods.
type segmentDeletions struct {
	count   atomic.Int64
	running sync.WaitGroup
}

// add counts a deletion until the first call of done, which any goroutine may make.
func (d *segmentDeletions) add() (done func()) {
	d.count.Add(1)
	d.running.Add(1)
	return sync.OnceFunc(func() {
		d.count.Add(-1)
		d.running.Done()
	})
}

func (d *segmentDeletions) pending() bool { return d.count.Load() > 0 }

func (d *segmentDeletions) wait() { d.running.Wait() }
