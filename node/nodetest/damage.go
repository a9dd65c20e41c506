package nodetest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// disk is the damage to a store, which outlives its node's processes. It keeps the contract of package damage as
// the disk store does.
type disk struct {
	gate *damage.Gate

	mu        sync.Mutex // guards what follows, and changes of gate
	incidents []damage.Incident
	readable  map[int][]kv.Entry // These entries of closed partitions were removed, but can be salvaged.
}

// damagedFile is what a disk calls the cause of its damage.
const damagedFile = "000007.sst"

// Gate implements [damage.Control].
func (d *disk) Gate() *damage.Gate { return d.gate }

// Report implements [damage.Control].
func (d *disk) Report() damage.Report {
	d.mu.Lock()
	defer d.mu.Unlock()
	return damage.Report{Incidents: slices.Clone(d.incidents), Found: int64(len(d.incidents))}
}

// Salvage implements [damage.Control].
func (d *disk) Salvage(_ context.Context, partitions []int, apply func([]kv.Entry) error) error {
	d.mu.Lock()
	var readable []kv.Entry
	for _, p := range partitions {
		readable = append(readable, d.readable[p]...)
	}
	d.mu.Unlock()
	return apply(readable)
}

// Repaired implements [damage.Control].
func (d *disk) Repaired(partitions []int, epoch uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.gate.Open(d.gate.Unchanged(partitions, epoch))
	maps.DeleteFunc(d.readable, func(p int, _ []kv.Entry) bool { return !d.gate.IsClosed(p) })
	if len(d.gate.Closed()) > 0 {
		return nil
	}
	for i := range d.incidents {
		if d.incidents[i].Repaired.IsZero() {
			d.incidents[i].Repaired = time.Now()
		}
	}
	return nil
}

// diskOf returns the disk of a node's current store, or nil unless Options.damages is set.
func (c *Cluster) diskOf(name string) *disk {
	c.mu.Lock()
	defer c.mu.Unlock()
	memory := c.stores[name]
	if c.opts.damages && c.disks[memory] == nil {
		c.disks[memory] = &disk{gate: damage.NewGate(c.opts.Partitions), readable: map[int][]kv.Entry{}}
	}
	return c.disks[memory]
}

// damage closes partitions of a node's store, and removes their entries. Those for which readable holds can be
// salvaged; it may be nil. The node can repair the partitions once emptied has been called.
func (c *Cluster) damage(name string, partitions []int, readable func(*kv.Entry) bool) (emptied func()) {
	c.event("fault: partitions %v of %s are damaged", partitions, name)
	s := c.life(name).store
	s.mu.Lock() // No read or write is in progress.
	defer s.mu.Unlock()
	d := s.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	d.gate.Close(partitions, damagedFile)
	d.incidents = append(d.incidents, damage.Incident{File: damagedFile, Found: time.Now(), Partitions: len(partitions)})
	lost := slices.DeleteFunc(c.entries(name), func(e kv.Entry) bool {
		return !slices.Contains(partitions, kv.Partition(e.Key, c.opts.Partitions))
	})
	c.purge(name, lost)
	for _, e := range lost {
		if readable != nil && readable(&e) {
			p := kv.Partition(e.Key, c.opts.Partitions)
			d.readable[p] = append(d.readable[p], e)
		}
	}
	return func() { d.gate.MarkEmptied(partitions) }
}

var _ damage.ControlSource = (*store)(nil)

// DamageControl is like the disk store's. It returns nil unless Options.damages is set.
func (s *store) DamageControl() damage.Control {
	if s.disk == nil {
		return nil
	}
	return s.disk
}

// gate returns nil, which closes nothing, unless Options.damages is set.
func (s *store) gate() *damage.Gate {
	if s.disk == nil {
		return nil
	}
	return s.disk.gate
}

// applyOpen applies the entries whose partitions are not closed.
func (s *store) applyOpen(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	if len(s.gate().Closed()) == 0 {
		return s.Store.Apply(ctx, entries, done)
	}
	clear(done)
	var errs []error
	for i := range entries {
		var applied [1]kv.Applied
		err := s.gate().CheckKey(ctx, entries[i].Key)
		if err == nil {
			err = s.Store.Apply(ctx, entries[i:i+1], applied[:])
		}
		if done != nil {
			done[i] = applied[0]
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
