package census

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
)

const (
	// scanBudget is about how many entries Count examines to improve estimates.
	scanBudget = 100_000
	// remoteScans is how many partitions of a store that is not observable are scanned at once.
	remoteScans = 16
)

// UnreadableError comes with the tallies of all partitions other than the damaged ones that it lists.
type UnreadableError struct{ Partitions []int }

func (e *UnreadableError) Error() string {
	return fmt.Sprintf("%d partitions cannot be counted: %v", len(e.Partitions), damage.ErrPartition)
}

// Unwrap returns damage.ErrPartition.
func (e *UnreadableError) Unwrap() error { return damage.ErrPartition }

// Count returns the tallies of each partition at now, in Unix milliseconds. Beyond scanBudget, they
// include expired keys that the store has not removed yet. Scans completed before an error are kept.
// The caller must not modify the tallies.
func (c *Census) Count(ctx context.Context, now int64) ([]Tallies, error) {
	if err := c.skipEmpty(ctx, func(p *partition) bool { return p.accuracy == unknown }); err != nil {
		return nil, err
	}
	if !c.observes {
		return c.countRemote(ctx, now)
	}
	n := count{Census: c, now: now, budget: scanBudget}
	countPartition := n.fromTallies
	if c.summaries != nil {
		n.expired = c.findExpired(ctx, now)
		countPartition = n.fromSummary
	}
	all := make([]Tallies, len(c.partitions))
	var unreadable []int
	for i := range all {
		tallies, err := countPartition(ctx, i)
		if errors.Is(err, damage.ErrPartition) {
			unreadable = append(unreadable, i)
		} else if err != nil {
			return nil, err
		}
		all[i] = tallies
	}
	if len(unreadable) > 0 {
		return all, &UnreadableError{Partitions: unreadable}
	}
	return all, nil
}

// countRemote counts a store that is not observable. Such a store is across a network, so the scans run in parallel.
func (c *Census) countRemote(ctx context.Context, now int64) ([]Tallies, error) {
	all := make([]Tallies, len(c.partitions))
	var scans errgroup.Group
	scans.SetLimit(remoteScans)
	for i := range all {
		if tallies, a := c.partitions[i].talliesAt(now); a == exact {
			all[i] = tallies
			continue
		}
		scans.Go(func() (err error) {
			all[i], _, err = c.scan(ctx, i, now)
			return err
		})
	}
	if err := scans.Wait(); err != nil {
		return nil, err
	}
	return all, nil
}

// talliesAt returns a copy of the tallies, which are only an estimate if a key may have expired.
func (p *partition) talliesAt(now int64) (Tallies, accuracy) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.soonest <= now {
		return slices.Clone(p.tallies), min(p.accuracy, estimated)
	}
	return slices.Clone(p.tallies), p.accuracy
}

// count is one call of Count on an observable store.
type count struct {
	*Census
	now     int64
	budget  int // It is what is left of scanBudget.
	expired expiredKeys
}

// fromTallies returns a partition's own tallies, unless they are unknown or the budget allows for better ones.
func (n *count) fromTallies(ctx context.Context, index int) (Tallies, error) {
	tallies, a := n.partitions[index].talliesAt(n.now)
	if a == exact || (a == estimated && n.budget <= 0) {
		return tallies, nil
	}
	return n.fromScan(ctx, index)
}

func (n *count) fromScan(ctx context.Context, index int) (Tallies, error) {
	live, examined, err := n.scan(ctx, index, n.now)
	n.budget -= examined
	return live, err
}
