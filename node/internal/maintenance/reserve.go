package maintenance

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/topology"
)

// entryOverhead estimates the bytes that a store needs for an entry beside its key and value.
const entryOverhead = 48

// clientReserve keeps the values of new partitions from taking the space that clients' writes need.
type clientReserve struct {
	m       *Maintenance
	s       *topology.State
	store   kv.Bounded
	reserve int64 // in bytes
}

// reserveForClients returns the limit on what a rebalance stores in the local replica, or nil. A cache needs no
// limit, because it evicts keys for clients.
func (c copier) reserveForClients(s *topology.State) *clientReserve {
	store, isBounded := c.Store.(kv.Bounded)
	isExempt := c.refill != nil || evict.CacheOf(c.Store) != nil || forecast.AllowanceOf(c.cfg.Storage, s.Read, s.Ring) != forecast.SpareClients
	if !isBounded || isExempt {
		return nil
	}
	free, total := store.Room()
	if total == 0 {
		return nil
	}
	if counter, ok := c.Store.(kv.Counter); ok { // Other files may take most of a disk.
		total = min(total, free+counter.Stats(c.Clock.Now()).Resident)
	}
	return &clientReserve{m: c.Maintenance, s: s, store: store, reserve: sizing.KeptForClients(total)}
}

// acquire accounts for entries until release is called. It returns kv.ErrFull if they would take reserved space.
func (r *clientReserve) acquire(entries []kv.Entry) (release func(), err error) {
	var size int64
	for i := range entries {
		if e := &entries[i]; !e.Deleted && !r.s.Reads(r.m.cfg.Storage, r.s.Ring.Partition(e.Key)) {
			size += int64(len(e.Key)+len(e.Value)) + entryOverhead
		}
	}
	if size == 0 {
		return func() {}, nil
	}
	storing := r.m.transfer.storing.Add(size)
	release = func() { r.m.transfer.storing.Add(-size) }
	if free, _ := r.store.Room(); free-storing < r.reserve {
		release()
		return nil, fmt.Errorf("%w: %w (%s)", kv.ErrFull, sizing.ErrKeptForClients, humanize.IBytes(uint64(r.reserve)))
	}
	return release, nil
}
