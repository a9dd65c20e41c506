package clock

import (
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// This file compares the node's clock with each other member's. Unlike the majority's time, that also
// works with two members. An answer only bounds an offset, because it may have been delayed in either
// direction, so a clock counts as skewed only if the whole range is beyond [kv.MaxAhead].

// futureAfter is how far timestamps must be ahead of the wall clock before that is reported. After any
// restart they are ahead by up to boundAhead.
const futureAfter = 2 * boundAhead

// read asks a node for the time.
func read(ctx context.Context, own *kv.Clock, client *peer.Client) (reading, health.ClockOffset, error) {
	r := reading{asked: time.Now()}
	before := own.Now()
	ms, err := question.Ask(ctx, client, struct{}{})
	after := own.Now()
	r.answered = time.Now()
	r.ms = ms
	return r, health.ClockOffset{
		Min: time.Duration(r.ms-max(before, after)) * time.Millisecond,
		Max: time.Duration(r.ms-min(before, after)) * time.Millisecond,
	}, err
}

// Measure returns how far another node's clock is ahead of this node's.
func (c *Clock) Measure(ctx context.Context, client *peer.Client) (health.ClockOffset, error) {
	_, offset, err := read(ctx, c.stamps, client)
	return offset, err
}

// skews is an immutable summary of the last measurements.
type skews struct {
	largest  time.Duration            // absolute, even if it is tolerated
	byMember map[uint64]time.Duration // those that are not tolerated, by storage ID; positive if the member is ahead
	err      error                    // describes byMember; nil if that is empty
}

// summarize evaluates the offsets of the other members of a ring.
func summarize(self string, r *ring.Ring, offsets map[uint64]health.ClockOffset) *skews {
	out := &skews{byMember: map[uint64]time.Duration{}}
	var worst *ring.Member
	for i := range r.Members() {
		m := &r.Members()[i]
		offset := offsets[m.Storage].Beyond(health.ClockOffset{})
		if offset.Abs() > kv.MaxAhead {
			out.byMember[m.Storage] = offset
		}
		if offset.Abs() > out.largest {
			out.largest = offset.Abs()
			worst = m
		}
	}
	if len(out.byMember) == 0 {
		return out
	}
	subject := worst.Name
	other := self
	offset := out.byMember[worst.Storage]
	if outvoted := 2*len(out.byMember) > len(r.Members()); outvoted {
		subject, other = other, subject
		offset = -offset
	}
	out.err = fmt.Errorf("the clock of %s is %s that of %s; synchronize the clocks with NTP", subject, health.DescribeOffset(offset), other)
	return out
}

// LargestSkew returns the largest difference between this node's clock and another member's.
func (c *Clock) LargestSkew() time.Duration { return c.majority.skews.Load().largest }

// Skew returns an error that names a member whose clock is skewed, or nil if all clocks agree.
func (c *Clock) Skew() error { return c.majority.skews.Load().err }

// Future returns how far this node's timestamps are ahead of its wall clock, or 0 if that is normal.
// Timestamps never go back, so they stay ahead after a clock is set back.
func (c *Clock) Future() time.Duration {
	ahead := kv.Version{Time: c.stamps.Last()}.Wall().Sub(time.UnixMilli(c.stamps.Now()))
	if ahead < futureAfter {
		return 0
	}
	return ahead
}

// CheckCoordinator returns the error of Skew if this node should leave a write to another replica:
//
//   - Replicas that are behind reject its writes. If the rest are no quorum, a write would only leave a
//     timestamp from the future on a minority.
//   - If the replicas that are ahead are a quorum, they may reject its timestamps as too old.
//
// Of the replicas that are up, the one with the earliest clock among the latest quorum passes both tests.
func (c *Clock) CheckCoordinator(to *topology.ReplicaPlan, up func(*ring.Member) bool) error {
	known := c.majority.skews.Load()
	var ahead, behind, down quorum.Mask
	for at, m := range to.Members {
		switch offset := known.byMember[m.Storage]; {
		case !up(m):
			down = down.With(at)
		case offset > 0:
			ahead = ahead.With(at)
		case offset < 0:
			behind = behind.With(at)
		}
	}
	rejected := to.Write.Lost(behind|down) && !to.Write.Lost(down)
	if rejected || to.Write.Reached(ahead) {
		return known.err
	}
	return nil
}
