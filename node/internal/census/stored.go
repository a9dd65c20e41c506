package census

import (
	"context"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// A summary counts all stored keys, so two kinds must be left out:
//
//   - Expired keys are found in the store's expiry index, and subtracted.
//   - Flushed keys cannot be told apart. Until they are purged, their database is counted as in a store without summaries.

// databaseSet has a bit for each database.
type databaseSet uint32

func (s databaseSet) has(db int) bool { return s&(1<<db) != 0 }

// occupied returns those of the databases in which a summary has keys.
func (s databaseSet) occupied(stored *derived.Summary) (set databaseSet) {
	for db := range namespace.Databases {
		if s.has(db) && stored.Databases[db].Keys != 0 {
			set |= 1 << db
		}
	}
	return set
}

// Unpurged records that the store may hold flushed keys of a database, until Purged is called.
func (c *Census) Unpurged(db namespace.ID) { c.unpurged.Or(1 << db) }

// Purged records that the store holds no flushed keys. It must not overlap Flushed.
func (c *Census) Purged() { c.unpurged.Store(0) }

// summary returns a partition's summary without building it. The partition must not be locked.
func (c *Census) summary(index int) (s derived.Summary, built bool) {
	if c.summaries == nil {
		return derived.Summary{}, false
	}
	return c.summaries.Summary(index)
}

// estimateFromSummary starts a partition's own tallies from its summary, so that a flush causes no scan.
func (c *Census) estimateFromSummary(index int) {
	if c.partitions[index].currentAccuracy() != unknown {
		return
	}
	s, built := c.summary(index)
	if !built || databaseSet(c.unpurged.Load()).occupied(&s) != 0 {
		return
	}
	c.update(index, func(p *partition) {
		p.tallies = talliesOf(&s)
		p.accuracy = estimated
	})
}

func talliesOf(s *derived.Summary) (tallies Tallies) {
	for db, t := range s.Databases[:namespace.Databases] {
		if t.Keys != 0 {
			*tallies.at(db) = Tally{Keys: int32(t.Keys), Expiring: int32(t.Expiring), Hash: t.Hash}
		}
	}
	return tallies
}

// expiredKeys describes the keys that have expired but are not tombstones yet.
type expiredKeys struct {
	tallies map[int]Tallies // It is indexed by partition.
	changes []uint32        // It has each partition.changes from before the index was read.
	failed  bool            // The index could not be read.
}

// findExpired reads at most scanBudget keys of the expiry index.
func (c *Census) findExpired(ctx context.Context, now int64) expiredKeys {
	found := expiredKeys{tallies: map[int]Tallies{}, changes: make([]uint32, len(c.partitions))}
	for i := range c.partitions {
		found.changes[i] = c.partitions[i].changeCount()
	}
	left := scanBudget
	err := c.summaries.Expiring(ctx, now, func(key []byte, expires int64) bool {
		if db := namespace.Of(key); db != namespace.Internal {
			index := kv.Partition(key, len(c.partitions))
			tallies := found.tallies[index]
			tallies.add(db, xxhash.Sum64(key), expires, 1)
			found.tallies[index] = tallies
		}
		left--
		return left > 0
	})
	found.failed = err != nil
	return found
}

func (p *partition) changeCount() uint32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.changes
}

// writesExpired reports whether a write in flight may concern a key that has expired by now.
func (p *partition) writesExpired(now int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.writing > 0 && p.soonestWritten <= now
}

// remembered returns what remember has kept, or nil if the partition has changed since.
func (p *partition) remembered() Tallies {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.summarized
}

// remember keeps the tallies of a summary that was read after a number of changes, unless it may be outdated. A summary
// is large, so reading all of them would be most of the cost of a count.
func (p *partition) remember(tallies Tallies, changes uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.changes == changes && p.writing == 0 {
		p.summarized = append(Tallies{}, tallies...)
	}
}

// fromSummary returns a partition's tallies, and uses its summary as far as possible.
func (n *count) fromSummary(ctx context.Context, index int) (Tallies, error) {
	p := &n.partitions[index]
	expired := n.expired.tallies[index]
	if allAreLive := expired == nil && !n.expired.failed && n.unpurged.Load() == 0; allAreLive {
		if tallies := p.remembered(); tallies != nil {
			return tallies, nil
		}
	}
	changes := p.changeCount()
	// The index shows a write before its sync, and the summary afterwards.
	inFlight := p.writesExpired(n.now)
	unpurged := databaseSet(n.unpurged.Load()) // A purge may end after the summary is read.
	s, built := n.summary(index)
	if !built && p.currentAccuracy() == unknown {
		s, built = derived.AwaitSummary(ctx, n.summaries, index)
	}
	if !built {
		return n.fromTallies(ctx, index)
	}

	tallies := talliesOf(&s)
	p.remember(tallies, changes)
	outdated := expired != nil && p.changeCount() != n.expired.changes[index]
	switch {
	case s.Expiring() == 0:
	case !inFlight && !outdated && !n.expired.failed:
		tallies.subtract(expired)
	case s.Entries <= int64(n.budget):
		return n.fromScan(ctx, index)
	}

	unpurged = unpurged.occupied(&s)
	if unpurged == 0 {
		return tallies, nil
	}
	own, err := n.fromTallies(ctx, index)
	if err != nil {
		return nil, err
	}
	for db := range tallies {
		if unpurged.has(db) {
			tallies[db] = *own.at(db)
		}
	}
	return tallies, nil
}
