// Package clock tells a node the time: what its writes are stamped with, and by what time
// entries expire.
package clock

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Clock is the clock of one node. It is safe for concurrent use.
type Clock struct {
	node     string // its name
	stamps   *kv.Clock
	bound    *upperBound // of stamps; nil: the store keeps none
	majority *majority
}

// New returns the clock of a node. It stamps above everything that an earlier process over
// the same metadata has stamped; meta is nil where the store keeps none. The error is one of
// reading or saving it.
func New(ctx context.Context, node string, stamps *kv.Clock, meta kv.Metadata) (*Clock, error) {
	bound, err := newUpperBound(ctx, meta, stamps)
	if err != nil {
		return nil, err
	}
	return &Clock{node: node, stamps: stamps, bound: bound, majority: newMajority(stamps)}, nil
}

// Run keeps the clock until ctx ends: it saves the upper bound of stamps, and asks the other
// members for the time.
func (c *Clock) Run(ctx context.Context, ring *topology.Keeper, peers *peer.Directory, logger hclog.Logger) error {
	group, ctx := errgroup.WithContext(ctx)
	if c.bound != nil {
		group.Go(func() error { return c.bound.run(ctx, logger) })
	}
	group.Go(func() error { return c.majority.run(ctx, c.node, ring, peers, logger) })
	return group.Wait()
}

// Stamp reserves n consecutive stamps for writes that ctx is of, and returns the first. They
// are above all that this node has ever given out. The error is peer.ErrLate where the
// deadline has passed: a node that goes on after a while must stamp nothing that its client
// has given up, above what was written since. Otherwise it is kv.ErrClockCeiling, or
// kv.ErrFull where the store has no room to save the upper bound.
func (c *Clock) Stamp(ctx context.Context, n int) (uint64, error) {
	first, err := c.next(ctx, n)
	if invariant.Enabled && err == nil && c.bound != nil {
		c.bound.checkIssued(first, n)
	}
	if kv.Late(ctx) { // asked once the stamp is there: this process may be stopped at any moment
		return 0, peer.Late(c.node)
	}
	return first, err
}

// next is Stamp, whatever the time. Where the clock has jumped to its upper bound, as it does
// when a machine wakes up, that is raised first.
func (c *Clock) next(ctx context.Context, n int) (uint64, error) {
	first, err := c.stamps.Next(n)
	if err == nil {
		return first, nil
	}
	if c.bound != nil {
		raised := c.bound.raise(ctx)
		if errors.Is(raised, kv.ErrFull) {
			return 0, fmt.Errorf("%s: %w", c.node, raised)
		}
		if raised != nil {
			return 0, fmt.Errorf("%s: %w: %w", c.node, err, raised)
		}
		first, err = c.stamps.Next(n)
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w", c.node, err)
	}
	return first, nil
}

// Full returns why the store had no room for the last upper bound of stamps, nil where it had.
// This node stamps nothing until it has.
func (c *Clock) Full() error {
	if c.bound == nil {
		return nil
	}
	if err := c.bound.full.Load(); err != nil {
		return *err
	}
	return nil
}
