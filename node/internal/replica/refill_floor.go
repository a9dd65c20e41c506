package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
)

// A partition that is refilled after damage gets a promise floor above every ballot that this replica has promised.
// The floor is saved separately, because the ceiling covers neither incoming partitions nor ballots that are far
// ahead.

const (
	refillFloorName = "refills" // in the store's metadata
	refillFloorWhat = "the promise floor of repaired partitions"
)

// savedRefills is the saved list of repaired partitions, with their promise floor.
type savedRefills struct {
	Partitions []int  `json:"partitions,omitempty"`
	Floor      uint64 `json:"floor,string"`
	// Farthest is the highest promised ballot that was too far ahead for the clock to follow.
	Farthest uint64 `json:"farthest,string"`
}

// refillFloor persists the promise floor of partitions that were repaired after damage. It is safe for concurrent
// use.
type refillFloor struct {
	meta   kv.Metadata
	saving chan struct{} // It guards saved; see flushes.lock.
	saved  savedRefills
}

func loadRefillFloor(ctx context.Context, meta kv.Metadata, partitions int) (*refillFloor, error) {
	f := &refillFloor{meta: meta, saving: make(chan struct{}, 1)}
	if meta == nil {
		return f, nil
	}
	if _, err := kv.LoadJSON(ctx, meta, refillFloorName, refillFloorWhat, &f.saved); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(f.saved.Partitions, func(p int) bool { return p < 0 || p >= partitions }) {
		return nil, fmt.Errorf("load %s: %w: no such partition", refillFloorWhat, kv.ErrCorrupt)
	}
	return f, nil
}

func resetRefillFloor(ctx context.Context, meta kv.Metadata) error {
	if _, err := meta.LoadMeta(ctx, refillFloorName); errors.Is(err, kv.ErrNotFound) {
		return nil
	}
	return kv.SaveJSON(ctx, meta, refillFloorName, refillFloorWhat, savedRefills{})
}

// update calls change on a copy of the record, and saves the copy if change returns true.
func (f *refillFloor) update(ctx context.Context, change func(*savedRefills) bool) error {
	f.saving <- struct{}{}
	defer func() { <-f.saving }()
	next := f.saved
	next.Partitions = slices.Clone(next.Partitions)
	if !change(&next) {
		return nil
	}
	if err := kv.SaveJSON(ctx, f.meta, refillFloorName, refillFloorWhat, next); err != nil {
		return err
	}
	f.saved = next
	return nil
}

// raise adds partitions to the record, and raises the floor to at least time. It saves and returns the new floor.
func (f *refillFloor) raise(ctx context.Context, partitions []int, time uint64) (floor uint64, err error) {
	err = f.update(ctx, func(s *savedRefills) bool {
		s.Floor = max(s.Floor, s.Farthest+1, time)
		s.Partitions = append(s.Partitions, partitions...)
		slices.Sort(s.Partitions)
		s.Partitions = slices.Compact(s.Partitions)
		floor = s.Floor
		return true
	})
	return floor, err
}

// lift removes the floor from partitions in which this node's earlier votes no longer count.
func (f *refillFloor) lift(ctx context.Context, partitions []int) error {
	return f.update(ctx, func(s *savedRefills) bool {
		before := len(s.Partitions)
		s.Partitions = slices.DeleteFunc(s.Partitions, func(p int) bool { return slices.Contains(partitions, p) })
		return len(s.Partitions) < before
	})
}

// noteFarBallots saves the highest of the ballots if it is ahead of this node's HLC, so that the floor of a later
// repair covers it. This is rare: it takes a key whose version came from a clock that was far ahead.
func (r *Replica) noteFarBallots(ctx context.Context, promises []kv.Op) error {
	var highest uint64
	for i := range promises {
		highest = max(highest, promises[i].Version.Time)
	}
	if r.damage == nil || highest <= r.flushes.hlc.Last() {
		return nil
	}
	return r.refills.update(ctx, func(s *savedRefills) bool {
		higher := highest > s.Farthest
		s.Farthest = max(s.Farthest, highest)
		return higher
	})
}
