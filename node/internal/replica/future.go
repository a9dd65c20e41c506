package replica

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/clock"
)

// A node whose clock was ahead writes versions from the future, which the other nodes' clocks do not follow. Flushes
// and blind writes take their time from those clocks, so they must know about such versions. A replica sees the ones
// that arrive while it runs. For the next process, it saves a bound above them before it stores them.

const (
	// futureName is the bound's name in the store's metadata. [Reset] keeps it, because the entries may remain.
	futureName = "future"
	futureWhat = "the bound on versions from the future"
	// futureSlack is how far a new bound is above the version that needs it. It can be small, because the timestamps of
	// a clock that was set back barely advance. It must be, because a flush may move all clocks to the bound.
	futureSlack = 100 * time.Millisecond
)

// futureBound persists an upper bound on the stored versions that the next process's clock might not exceed. It is safe
// for concurrent use.
type futureBound struct {
	meta      kv.Metadata // nil if the store has none
	hlc       *kv.Clock
	clock     *clock.Clock
	inherited uint64 // the bound that earlier processes saved, or 0

	saving chan struct{} // held while saved is changed; see flushes.lock
	saved  atomic.Uint64
}

func loadFutureBound(ctx context.Context, cfg *Config) (*futureBound, error) {
	b := &futureBound{meta: cfg.Meta, hlc: cfg.HLC, clock: cfg.Clock, saving: make(chan struct{}, 1)}
	if b.meta == nil {
		return b, nil
	}
	if _, err := kv.LoadJSON(ctx, b.meta, futureName, futureWhat, &b.inherited); err != nil {
		return nil, err
	}
	b.saved.Store(b.inherited)
	return b, nil
}

// covers reports whether a version with this time can be stored without a save.
func (b *futureBound) covers(at uint64) bool {
	if at < b.clock.Bound() || at <= b.saved.Load() {
		return true
	}
	// Ordinary versions exceed the clock's bound while that cannot be saved. The wall clock passes them during a restart.
	return b.meta == nil || at <= kv.Reading(b.hlc.Now()+kv.MaxAhead.Milliseconds())
}

// raise saves a bound that covers at, unless it is covered already.
func (b *futureBound) raise(ctx context.Context, at uint64) error {
	if b.covers(at) {
		return nil
	}
	select {
	case b.saving <- struct{}{}:
		defer func() { <-b.saving }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if b.covers(at) {
		return nil
	}
	bound := max(at, at+kv.Reading(futureSlack.Milliseconds())) // The sum can overflow.
	if err := kv.SaveJSON(ctx, b.meta, futureName, futureWhat, bound); err != nil {
		return err
	}
	b.saved.Store(bound)
	return nil
}

// permits reports whether a version may be stored although raise has failed with err. A full disk must accept deletes
// with the timestamps that the clock follows, such as those of a restarted peer, which are a few seconds ahead.
func (b *futureBound) permits(at uint64, err error) bool {
	return b.covers(at) || (errors.Is(err, kv.ErrFull) && at <= b.hlc.Last())
}

// coverAll raises the bound for entries. None may be stored if it fails.
func (b *futureBound) coverAll(ctx context.Context, entries []kv.Entry) error {
	newest := newestTime(entries)
	if err := b.raise(ctx, newest); err != nil && !b.permits(newest, err) {
		return err
	}
	return nil
}

// coverAdmitted raises the bound for the admitted entries. If that fails, it removes those that needed it, and sets
// their results.
func (r *Replica) coverAdmitted(ctx context.Context, a *applying, ops []kv.Op, results []kv.Result) {
	err := r.future.coverAll(ctx, a.entries)
	if err == nil {
		return
	}
	kept := 0
	for i, at := range a.at {
		if !r.future.permits(a.entries[i].Version.Time, err) {
			r.failApply(&ops[at], &results[at], err)
			continue
		}
		a.entries[kept] = a.entries[i]
		a.at[kept] = at
		kept++
	}
	clear(a.entries[kept:])
	a.entries = a.entries[:kept]
	a.at = a.at[:kept]
}

// newestTime returns the highest Version.Time of entries, or 0.
func newestTime(entries []kv.Entry) uint64 {
	var newest uint64
	for i := range entries {
		newest = max(newest, entries[i].Version.Time)
	}
	return newest
}

// HoldsFutureVersions reports whether this replica may hold a version that a new timestamp would not exceed.
func (r *Replica) HoldsFutureVersions() bool {
	highest := max(r.flushes.pause.highest.Load(), r.future.inherited)
	return highest > r.flushes.hlc.Last() && highest >= kv.Reading(r.flushes.hlc.Now())
}
