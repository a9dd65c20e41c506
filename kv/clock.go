package kv

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// counterBits is the width of the counter in [Version.Time].
const counterBits = 16

// MaxAhead is the tolerated clock skew. Another node's wall clock is considered wrong if it is further ahead
// of the local one than this.
const MaxAhead = 500 * time.Millisecond

// maxDrift is how far ahead of the wall clock a timestamp may be before Observe ignores it. It exceeds
// MaxAhead because a correct Clock can run ahead too: a restarted node begins at its saved ceiling, and a
// counter overflow carries into the milliseconds.
const maxDrift = 5 * time.Second

// ErrClockCeiling is returned by [Clock.Next] if a timestamp would reach the ceiling set by [Clock.Limit].
// Either the store that persists the ceiling is not responding, or the wall clock has jumped ahead.
var ErrClockCeiling = errors.New("the clock has reached its persisted upper bound")

// Clock is a hybrid logical clock. Its timestamps follow the wall clock, but never decrease or repeat. It is
// safe for concurrent use.
type Clock struct {
	wall    func() time.Time
	last    atomic.Uint64 // the highest timestamp issued or observed
	ceiling atomic.Uint64 // exclusive upper bound on issued timestamps; 0 means no bound
}

// NewClock returns a clock that follows wall, or time.Now if wall is nil.
func NewClock(wall func() time.Time) *Clock {
	if wall == nil {
		wall = time.Now
	}
	return &Clock{wall: wall}
}

// Now returns the wall clock as Unix milliseconds.
func (c *Clock) Now() int64 { return c.wall().UnixMilli() }

// Begin advances the clock past Unix millisecond ms. After a restart, call it with the ceiling that the
// node's previous process saved, so that no timestamp is issued twice.
func (c *Clock) Begin(ms int64) {
	raise(&c.last, Reading(ms)|(1<<counterBits-1))
}

// Limit raises the ceiling, the upper bound on the timestamps that Next issues, to Unix millisecond ms. Call it
// only after ms has been persisted, so that the next process can begin above all timestamps issued by this one.
func (c *Clock) Limit(ms int64) { raise(&c.ceiling, Reading(ms)) }

// Late reports whether ctx has a deadline that has passed. Call it immediately before making a change on behalf of
// a request. Checking ctx.Err is not enough, because timers fire late in a process that was suspended.
func Late(ctx context.Context) bool {
	at, ok := ctx.Deadline()
	return ok && Passed(at)
}

// Passed reports whether at, a time derived from time.Now, has been reached by either the monotonic clock or
// the wall clock. It checks both, because the monotonic clock stops while the machine sleeps, and the wall
// clock can be set back.
func Passed(at time.Time) bool {
	now := time.Now()
	return !now.Before(at) || !now.Round(0).Before(at.Round(0))
}

// Reading returns the lowest timestamp within Unix millisecond ms, in the format of [Version.Time].
func Reading(ms int64) uint64 {
	return uint64(max(ms, 0)) << counterBits // A negative time would wrap around to a huge timestamp.
}

// raise atomically sets number to max(number, to).
func raise(number *atomic.Uint64, to uint64) {
	for {
		now := number.Load()
		if to <= now || number.CompareAndSwap(now, to) {
			return
		}
	}
}

// Next reserves n consecutive timestamps and returns the first. They are higher than every timestamp issued
// or observed before. If the counter overflows, it carries into the milliseconds, so the clock runs ahead
// instead of repeating. The only error is [ErrClockCeiling].
func (c *Clock) Next(n int) (uint64, error) {
	wall := Reading(c.Now())
	for {
		last := c.last.Load()
		first := max(last+1, wall)
		end := first + uint64(n) - 1
		if ceiling := c.ceiling.Load(); ceiling != 0 && end >= ceiling {
			return 0, ErrClockCeiling
		}
		if c.last.CompareAndSwap(last, end) {
			return first, nil
		}
	}
}

// Observe records t, a timestamp from another clock, so that all later timestamps are higher. It ignores a
// timestamp that is far ahead of the wall clock, so that one wrong clock cannot affect the whole cluster.
func (c *Clock) Observe(t uint64) {
	if t > c.last.Load() && t <= Reading(c.Now()+maxDrift.Milliseconds()) {
		raise(&c.last, t)
	}
}

// Last returns the highest timestamp issued or observed so far. A node sends it to its peers, so that their
// later timestamps are higher than its earlier ones.
func (c *Clock) Last() uint64 { return c.last.Load() }
