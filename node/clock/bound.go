package clock

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/semaphore"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/kv"
)

// Stamps never go back, also not over a restart: an upper bound of them is saved before they
// are used, and a later process begins there.
const (
	// boundName is what the bound is saved under.
	boundName = "clock"
	// boundAhead is how far ahead of the clock the bound is. So few saves are needed, and a
	// node that was killed is not far ahead of the others when it is back.
	boundAhead = 4 * time.Second
	// boundMargin is how far the bound is above a clock that is already ahead. It is small, or quick
	// restarts would add up to more than other nodes' clocks follow.
	boundMargin = 100 * time.Millisecond
	// boundEvery is how often it is raised.
	boundEvery = time.Second
)

// upperBound keeps the upper bound of a clock's stamps in the node's store. What is saved
// only rises, as what the clock may use does.
type upperBound struct {
	meta  kv.Metadata
	clock *kv.Clock

	full atomic.Pointer[error] // why the last save found no room; nil: it found it

	// inherited is the bound that the previous process saved, in Unix milliseconds, or 0.
	inherited int64

	place *semaphore.Weighted // of 1: who raises it
	// saved is the bound in the store, in Unix milliseconds. Only the holder of place changes it.
	saved atomic.Int64
}

// newUpperBound has the clock begin where an earlier process of this store has ended at the
// latest, and saves the first bound. It is nil where meta is. Where the store has no room for
// that, the clock gives no stamps until it has: the node can be read.
func newUpperBound(ctx context.Context, meta kv.Metadata, clock *kv.Clock) (*upperBound, error) {
	if meta == nil {
		return nil, nil
	}
	c := &upperBound{meta: meta, clock: clock, place: semaphore.NewWeighted(1)}
	known, err := kv.LoadJSON(ctx, meta, boundName, "the clock", &c.inherited)
	if err != nil {
		return nil, err
	}
	if known {
		c.saved.Store(c.inherited)
		clock.Begin(c.inherited)
		clock.Limit(c.inherited)
	}
	if err := c.raise(ctx); err != nil && (!known || !errors.Is(err, kv.ErrFull)) {
		return nil, err
	}
	return c, nil
}

// raise saves a bound above the clock, and then lets the clock use it.
func (b *upperBound) raise(ctx context.Context) error { return b.save(ctx, false) }

// beat is raise, but that something is saved in any case: by that it shows whether the store
// does its work.
func (b *upperBound) beat(ctx context.Context) error { return b.save(ctx, true) }

func (b *upperBound) save(ctx context.Context, always bool) error {
	if err := b.place.Acquire(ctx, 1); err != nil {
		return err
	}
	defer b.place.Release(1)
	last := kv.Version{Time: b.clock.Last()}.Wall().UnixMilli()
	ms := max(b.clock.Now()+boundAhead.Milliseconds(), last+boundMargin.Milliseconds())
	if saved := b.saved.Load(); ms <= saved { // the wall clock was set back, or somebody else has just raised it
		if !always {
			return nil
		}
		ms = saved
	}
	if err := kv.SaveJSON(ctx, b.meta, boundName, "the clock", ms); err != nil {
		if errors.Is(err, kv.ErrFull) {
			b.full.Store(&err)
		}
		return err
	}
	b.full.Store(nil)
	if invariant.Enabled {
		invariant.OnlyRises("the clock's upper bound", b.saved.Load(), ms)
	}
	b.saved.Store(ms)
	b.clock.Limit(ms)
	return nil
}

// checkIssued checks, in test builds, that no other process of this store can issue the n timestamps from first on.
func (b *upperBound) checkIssued(first uint64, n int) {
	last := first + uint64(n) - 1
	from, to := kv.Reading(b.inherited), kv.Reading(b.saved.Load())
	if first <= from || last >= to {
		invariant.Violated("timestamps lie between the previous process's bound and the saved one",
			"%d to %d were issued, and the bounds are %d and %d", first, last, from, to)
	}
}

// run raises the bound as time goes on, until ctx ends.
func (b *upperBound) run(ctx context.Context, logger hclog.Logger) error {
	spec := task.Spec{
		Name:    "saving the clock's upper bound",
		Warning: "cannot save the clock's upper bound: this node cannot coordinate writes until its store recovers",
	}
	task.New(ctx, logger, spec).Run(task.Schedule{Every: boundEvery, NoBackoff: true}, b.beat)
	return nil
}
