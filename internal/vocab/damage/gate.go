package damage

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/kv"
)

// Gate is the set of a store's closed partitions. A partition passes through three states:
//
//  1. Open: everybody may use it.
//  2. Closed: nobody may. Close returns before any entry of the partition is removed.
//  3. Emptied: it is still closed, but its repair may use it; see [Repairing].
//
// It is safe for concurrent use, and costs one atomic load while all partitions are open. The methods that only
// read also accept a nil Gate, which has no closed partition.
type Gate struct {
	partitions int
	closed     atomic.Pointer[map[int]closure] // It is nil if there is none, and never modified.

	mu    sync.Mutex // guards epoch, and changes of closed
	epoch uint64     // It counts the calls of Close.
}

// closure is the state of one closed partition.
type closure struct {
	file    string // It names the damaged file.
	epoch   uint64
	emptied bool
}

// NewGate returns a gate whose partitions are all open.
func NewGate(partitions int) *Gate { return &Gate{partitions: partitions} }

type repairKey struct{}

// Repairing returns a context under which emptied partitions can be read and written. Nothing that is read or
// written under it may count as the vote of an intact replica.
func Repairing(ctx context.Context) context.Context {
	return context.WithValue(ctx, repairKey{}, true)
}

func (g *Gate) load() map[int]closure {
	if g == nil {
		return nil
	}
	if closed := g.closed.Load(); closed != nil {
		return *closed
	}
	return nil
}

// Check returns ErrPartition unless a partition may be used under ctx.
func (g *Gate) Check(ctx context.Context, partition int) error {
	c, closed := g.load()[partition]
	isRepair := c.emptied && ctx.Value(repairKey{}) != nil
	if !closed || isRepair {
		return nil
	}
	return Errorf("partition %d is unavailable on this replica because %s is damaged: see thunderdb status", partition, c.file)
}

// CheckKey is Check for the partition of a key.
func (g *Gate) CheckKey(ctx context.Context, key []byte) error {
	if g.load() == nil {
		return nil
	}
	return g.Check(ctx, kv.Partition(key, g.partitions))
}

// IsClosed reports whether a partition is closed.
func (g *Gate) IsClosed(partition int) bool {
	_, closed := g.load()[partition]
	return closed
}

// Closed returns the closed partitions in ascending order.
func (g *Gate) Closed() []int {
	closed := g.load()
	if len(closed) == 0 { // Each listing asks, and the iterator would allocate.
		return nil
	}
	return slices.Sorted(maps.Keys(closed))
}

// Emptied returns the partitions that are ready for their repair, in ascending order, and the epoch to pass to
// [Control.Repaired] afterwards.
func (g *Gate) Emptied() (partitions []int, epoch uint64) {
	if g.load() == nil {
		return nil, 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for p, c := range g.load() {
		if c.emptied {
			partitions = append(partitions, p)
		}
	}
	slices.Sort(partitions)
	return partitions, g.epoch
}

// Close closes partitions because a file is damaged. That voids any repair of them that is in progress.
func (g *Gate) Close(partitions []int, file string) {
	g.change(func(closed map[int]closure) {
		g.epoch++
		for _, p := range partitions {
			closed[p] = closure{file: file, epoch: g.epoch}
		}
	})
}

// MarkEmptied admits the repair of closed partitions.
func (g *Gate) MarkEmptied(partitions []int) {
	g.change(func(closed map[int]closure) {
		for _, p := range partitions {
			if c, ok := closed[p]; ok {
				c.emptied = true
				closed[p] = c
			}
		}
	})
}

// Unchanged returns those of partitions that were emptied at an epoch, and have not been closed again since.
func (g *Gate) Unchanged(partitions []int, epoch uint64) []int {
	closed := g.load()
	return slices.DeleteFunc(slices.Clone(partitions), func(p int) bool {
		return !closed[p].emptied || closed[p].epoch > epoch
	})
}

// Open reopens partitions.
func (g *Gate) Open(partitions []int) {
	g.change(func(closed map[int]closure) {
		for _, p := range partitions {
			delete(closed, p)
		}
	})
}

func (g *Gate) change(do func(closed map[int]closure)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	next := map[int]closure{}
	maps.Copy(next, g.load())
	do(next)
	if len(next) == 0 {
		g.closed.Store(nil)
		return
	}
	g.closed.Store(&next)
}
