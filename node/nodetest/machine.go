package nodetest

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
)

// machine holds the settings that differ between nodes. The zero value has the defaults.
type machine struct {
	// capacity is the size that the store reports, in bytes. It applies at once, and limits only rebalances.
	capacity int64
	// These apply at the next start.
	weight      int
	zone        string
	ignoreSpace bool
}

func (c *Cluster) machineOf(name string) machine {
	stored, _ := c.machines.Load(name)
	m, _ := stored.(machine)
	return m
}

// Room implements kv.Bounded. With a capacity, only entries take space, so that tests need little data.
func (s *store) Room() (free, total int64) {
	capacity := s.capacity()
	if capacity == 0 {
		return s.Store.Room()
	}
	held := s.Stats(0)
	return max(0, capacity-sizing.Uncompressed(held.Entries, held.Bytes)), capacity
}

// Footprint implements sizing.Measurer.
func (s *store) Footprint(ctx context.Context, held []int) (sizing.Footprint, error) {
	measured, err := s.Store.Footprint(ctx, held)
	if capacity := s.capacity(); capacity > 0 {
		measured.Overhead = 0
		measured.Headroom = capacity / 8
	}
	return measured, err
}
