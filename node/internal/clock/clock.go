// Package clock provides a node's two kinds of time. [Clock.Stamp] issues the hybrid logical clock (HLC)
// timestamps of writes, which never go backward, even across restarts. [Clock.Now] returns the time used for
// expiry, which is checked against the other members' clocks. Start with [New] and [Clock.Run].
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
	node     string // the node's name
	stamps   *kv.Clock
	bound    *upperBound // nil if the store has no metadata
	majority *majority
}

// New returns the clock for the named node, which takes its timestamps from stamps. Its timestamps exceed all
// those issued by earlier processes that used the same meta, which is nil if the store has no metadata. New
// fails if it cannot load or save the timestamps' upper bound.
func New(ctx context.Context, node string, stamps *kv.Clock, meta kv.Metadata) (*Clock, error) {
	bound, err := newUpperBound(ctx, meta, stamps)
	if err != nil {
		return nil, err
	}
	return &Clock{node: node, stamps: stamps, bound: bound, majority: newMajority(stamps)}, nil
}

// Run periodically saves the timestamps' upper bound and polls the other members' clocks, until ctx is done.
func (c *Clock) Run(ctx context.Context, ring *topology.Keeper, peers *peer.Directory, logger hclog.Logger) error {
	group, ctx := errgroup.WithContext(ctx)
	if c.bound != nil {
		group.Go(func() error { return c.bound.run(ctx, logger) })
	}
	group.Go(func() error { return c.majority.run(ctx, c.node, ring, peers, logger) })
	return group.Wait()
}

// Stamp reserves n consecutive HLC timestamps for the writes of one request, and returns the first. They exceed
// all timestamps that this node has ever issued.
//
// It returns peer.ErrLate if the deadline of ctx has passed. Without this check, a node that resumes after a
// pause could let an abandoned write overwrite newer ones. The other errors are kv.ErrClockCeiling, and
// kv.ErrFull if the store has no space to save the upper bound.
func (c *Clock) Stamp(ctx context.Context, n int) (uint64, error) {
	first, err := c.next(ctx, n)
	if invariant.Enabled && err == nil && c.bound != nil {
		c.bound.checkIssued(first, n)
	}
	if kv.Late(ctx) { // Check after taking the timestamp, because the process may be paused at any point.
		return 0, peer.Late(c.node)
	}
	return first, err
}

// next reserves n timestamps. If the clock has reached its upper bound, as happens after the machine was
// suspended, it first raises the bound.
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

// Bound returns the timestamps' saved upper bound, in the format of [kv.Version.Time], or 0 if the store has no
// metadata. The timestamps of every later process on this store exceed it.
func (c *Clock) Bound() uint64 {
	if c.bound == nil {
		return 0
	}
	return kv.Reading(c.bound.saved.Load())
}

// Full returns an error if the timestamps' upper bound could not be saved because the store is full. Once the
// clock reaches the previous bound, the node issues no timestamps until a save succeeds.
func (c *Clock) Full() error {
	if c.bound == nil {
		return nil
	}
	if err := c.bound.full.Load(); err != nil {
		return *err
	}
	return nil
}
