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

// HLC timestamps never go backward, even across a restart. An upper bound is saved before any timestamp below
// it is issued, and the next process starts its clock at that bound.
const (
	// boundName is the metadata key of the bound.
	boundName = "clock"
	// boundAhead is how far the bound is ahead of the wall clock. It is large enough to need few saves, and
	// small enough that a node is not far ahead of its peers after a crash.
	boundAhead = 4 * time.Second
	// boundMargin is the bound's lead over an HLC that is already ahead of the wall clock. It is small, because
	// repeated quick restarts would otherwise push the HLC further ahead than peers accept.
	boundMargin = 100 * time.Millisecond
	// boundEvery is how often the bound is raised.
	boundEvery = time.Second
)

// upperBound persists the upper bound of a clock's timestamps in the node's store. Neither the saved bound nor
// the clock's limit ever decreases.
type upperBound struct {
	meta  kv.Metadata
	clock *kv.Clock

	full atomic.Pointer[error] // the error from a save into a full store; nil after a successful save

	// inherited is the bound that the previous process saved, in Unix milliseconds, or 0.
	inherited int64

	saving *semaphore.Weighted // a lock that serializes saves and honors contexts
	// saved is the bound in the store, in Unix milliseconds. Only the holder of saving changes it.
	saved atomic.Int64
}

// newUpperBound starts clock at the bound that the previous process saved, and saves a new bound. It returns
// nil if meta is nil. A full store is not an error if it has an earlier bound: the node can then serve reads,
// but issues no timestamps until a save succeeds.
func newUpperBound(ctx context.Context, meta kv.Metadata, clock *kv.Clock) (*upperBound, error) {
	if meta == nil {
		return nil, nil
	}
	c := &upperBound{meta: meta, clock: clock, saving: semaphore.NewWeighted(1)}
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

// beat raises the bound, and saves it even if it is unchanged. These regular writes reveal a stalled store.
func (b *upperBound) beat(ctx context.Context) error { return b.save(ctx, true) }

func (b *upperBound) save(ctx context.Context, always bool) error {
	if err := b.saving.Acquire(ctx, 1); err != nil {
		return err
	}
	defer b.saving.Release(1)
	last := kv.Version{Time: b.clock.Last()}.Wall().UnixMilli()
	ms := max(b.clock.Now()+boundAhead.Milliseconds(), last+boundMargin.Milliseconds())
	if saved := b.saved.Load(); ms <= saved { // The wall clock went back, or the bound was just raised.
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
	from := kv.Reading(b.inherited)
	to := kv.Reading(b.saved.Load())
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
