package maintenance

import (
	"context"
	"fmt"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/base/headroom"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/allowance"
	"github.com/thunderdb/thunderdb/node/topology"
)

// entryOverhead estimates the bytes that a store needs for an entry beside its key and value.
const entryOverhead = 48

// sparing is the local replica during a rebalance. It refuses the values of new partitions before they take
// the space that clients' writes need.
type sparing struct {
	antientropy.Replica
	m       *Maintenance
	s       *topology.State
	store   kv.Bounded
	reserve int64 // in bytes
}

// sparingClients limits what a rebalance stores in the local replica. A cache needs no limit, because it
// evicts keys for clients.
func (c copier) sparingClients(s *topology.State, local antientropy.Replica) antientropy.Replica {
	store, isBounded := c.Store.(kv.Bounded)
	isExempt := c.refill != nil || evict.CacheOf(c.Store) != nil || allowance.Of(c.cfg.Storage, s.Read, s.Ring) != allowance.SpareClients
	if !isBounded || isExempt {
		return local
	}
	free, total := store.Room()
	if total == 0 {
		return local
	}
	if counter, ok := c.Store.(kv.Counter); ok { // Other files may take most of a disk.
		total = min(total, free+counter.Stats(c.Clock.Now()).Resident)
	}
	return sparing{Replica: local, m: c.Maintenance, s: s, store: store, reserve: headroom.ForClients(total)}
}

// Apply implements [antientropy.Replica].
func (r sparing) Apply(ctx context.Context, entries []kv.Entry) ([]kv.Version, error) {
	var size int64
	for i := range entries {
		if e := &entries[i]; !e.Deleted && !r.s.Reads(r.m.cfg.Storage, r.s.Ring.Partition(e.Key)) {
			size += int64(len(e.Key)+len(e.Value)) + entryOverhead
		}
	}
	if size == 0 {
		return r.Replica.Apply(ctx, entries)
	}
	storing := r.m.transfer.storing.Add(size)
	defer r.m.transfer.storing.Add(-size)
	if free, _ := r.store.Room(); free-storing < r.reserve {
		return nil, fmt.Errorf("%w: %w (%s)", kv.ErrFull, headroom.ErrForClients, humanize.IBytes(uint64(r.reserve)))
	}
	return r.Replica.Apply(ctx, entries)
}
