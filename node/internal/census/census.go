// Package census counts a store's keys by partition and database.
//
// The counts come from the store's summaries if it has any; see stored.go. Otherwise a partition is scanned once, and
// its counts then follow the store's changes as a [kv.Observer]. A scan that overlaps a write gives only an estimate,
// and is repeated later. If the store is not [kv.Observable], a partition is scanned again after every change.
package census

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// Tally describes the keys of one database in one partition.
type Tally struct {
	Keys, Expiring int32
	// Hash is the sum of the keys' hashes. It shows whether two replicas counted the same keys.
	Hash uint32
}

// Tallies is indexed by database. Those beyond its length are empty.
type Tallies []Tally

// at extends the tallies as far as a database, and returns its tally.
func (t *Tallies) at(db int) *Tally {
	for len(*t) <= db {
		*t = append(*t, Tally{})
	}
	return &(*t)[db]
}

func (t *Tallies) subtract(other Tallies) {
	for db, less := range other {
		one := t.at(db)
		one.Keys -= less.Keys
		one.Expiring -= less.Expiring
		one.Hash -= less.Hash
	}
}

func (t *Tallies) add(db namespace.ID, hash uint64, expires int64, delta int32) {
	one := t.at(int(db))
	one.Keys += delta
	one.Hash += uint32(delta) * uint32(hash>>32)
	if expires != 0 {
		one.Expiring += delta
	}
}

type accuracy uint8

const (
	unknown accuracy = iota
	estimated
	exact
)

type partition struct {
	mu       sync.Mutex // guards all below
	tallies  Tallies    // including expired keys that are not tombstones yet
	soonest  int64      // none of them expires earlier
	changes  uint32     // grows with every change
	writing  int32      // calls of Begin without an End
	accuracy accuracy
	inline   [1]Tally // backs tallies while only database 0 is used, which saves writes a cache miss

	internal      int32 // entries of namespace.Internal
	internalKnown bool  // only used if the store is not observable

	slots *slotIndex // nil unless CountSlots has scanned the partition

	soonestWritten int64 // It is the earliest expiry that Changed has seen since writing was last 0.

	// summarized, unless it is nil, has the tallies of the summary since the last change. They are never modified.
	summarized Tallies
}

func (p *partition) currentAccuracy() accuracy {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accuracy
}

// Census is safe for concurrent use.
type Census struct {
	store      kv.Scanner
	flushed    func(key []byte, v kv.Version) bool
	observes   bool
	partitions []partition
	summaries  derived.Summaries // It is nil if the store keeps none.
	unpurged   atomic.Uint32     // It is a databaseSet; see Unpurged.
}

// New starts counting a store, which must not be written meanwhile. flushed reports which entries
// do not count.
func New(store kv.Scanner, partitions int, flushed func(key []byte, v kv.Version) bool) *Census {
	c := &Census{store: store, flushed: flushed, partitions: make([]partition, partitions)}
	if observable, ok := store.(kv.Observable); ok {
		c.observes = true
		observable.Observe(c)
	}
	if whole, ok := store.(kv.Store); ok && c.observes {
		c.summaries = derived.SummariesOf(whole)
	}
	return c
}

func (c *Census) update(index int, change func(*partition)) {
	p := &c.partitions[index]
	p.mu.Lock()
	p.changes++
	p.summarized = nil
	change(p)
	p.mu.Unlock()
}

// Changed implements [kv.Observer].
func (c *Census) Changed(key []byte, v kv.Version, expires int64, delta int) {
	db := namespace.Of(key)
	hash := xxhash.Sum64(key)
	c.update(kv.Partition(key, len(c.partitions)), func(p *partition) {
		if db == namespace.Internal {
			p.internal += int32(delta)
			return
		}
		if c.flushed(key, v) {
			return
		}
		p.tallies.add(db, hash, expires, int32(delta))
		if expires != 0 {
			p.soonest = min(p.soonest, expires)
			p.soonestWritten = min(p.soonestWritten, expires)
		}
	})
}

var _ kv.OverwriteObserver = (*Census)(nil)

// IgnoresOverwrite implements [kv.OverwriteObserver]. A key that is counted stays so, and a scan finds it
// either way. Not locking its partition saves the write a cache miss.
func (c *Census) IgnoresOverwrite(key []byte, old kv.Version) bool { return !c.flushed(key, old) }

// Begin implements [kv.Observer].
func (c *Census) Begin(index int) {
	c.update(index, func(p *partition) {
		if p.writing == 0 {
			p.soonestWritten = math.MaxInt64
		}
		p.writing++
	})
}

// End implements [kv.Observer].
func (c *Census) End(index int, committed bool) {
	c.update(index, func(p *partition) {
		p.writing--
		if !committed {
			p.accuracy = unknown
		}
	})
}

// Written must follow each write to a partition, for the sake of stores that are not observable.
func (c *Census) Written(index int) {
	if !c.observes {
		c.update(index, func(p *partition) {
			p.accuracy = unknown
			p.internalKnown = false
		})
	}
}

// Flushed resets the counts of a database. Keys that survived are found by the next scan.
func (c *Census) Flushed(db namespace.ID) {
	for i := range c.partitions {
		c.estimateFromSummary(i)
		c.update(i, func(p *partition) {
			if int(db) < len(p.tallies) && p.tallies[db] != (Tally{}) {
				p.tallies[db] = Tally{}
				p.accuracy = c.inexact(p.accuracy)
			}
		})
	}
	c.Unpurged(db)
}

// inexact limits an accuracy. Estimates are only useful if they follow changes.
func (c *Census) inexact(a accuracy) accuracy {
	if !c.observes {
		return unknown
	}
	return min(a, estimated)
}

// skipEmpty asks a [kv.Surveyor] which of the wanted partitions are empty, and makes their counts exact.
func (c *Census) skipEmpty(ctx context.Context, wanted func(*partition) bool) error {
	surveyor, ok := c.store.(kv.Surveyor)
	if !ok {
		return nil
	}
	var asked []int
	changes := map[int]uint32{}
	for i := range c.partitions {
		p := &c.partitions[i]
		p.mu.Lock()
		if wanted(p) {
			asked = append(asked, i)
			changes[i] = p.changes
		}
		p.mu.Unlock()
	}
	occupied, err := surveyor.Occupied(ctx, asked)
	if err != nil {
		return fmt.Errorf("find the empty partitions: %w", err)
	}
	for _, i := range occupied {
		delete(changes, i)
	}
	for i, before := range changes {
		p := &c.partitions[i]
		p.mu.Lock()
		if p.changes == before && p.writing == 0 {
			p.tallies = nil
			p.soonest = math.MaxInt64
			p.accuracy = exact
			p.internal = 0
			p.internalKnown = true
		}
		p.mu.Unlock()
	}
	return nil
}

// Refresh scans the partitions that have neither a summary nor exact counts, so that Count does not have to.
func (c *Census) Refresh(ctx context.Context) error {
	if _, counts := c.store.(kv.Counter); counts && !c.observes {
		return c.refreshInternal(ctx)
	}
	for i := 0; i < len(c.partitions) && c.observes; i++ {
		if c.partitions[i].currentAccuracy() == exact {
			continue
		}
		if _, built := derived.AwaitSummary(ctx, c.summaries, i); built {
			continue
		}
		if _, _, err := c.scan(ctx, i, 0); err != nil && !errors.Is(err, damage.ErrPartition) {
			return err
		}
	}
	return nil
}

// scan counts a partition again, and returns the keys that are live at now.
func (c *Census) scan(ctx context.Context, index int, now int64) (live Tallies, examined int, err error) {
	p := &c.partitions[index]
	p.mu.Lock()
	changes := p.changes
	p.mu.Unlock()
	var stored Tallies
	soonest := int64(math.MaxInt64)
	internal := int32(0)
	err = c.store.Scan(ctx, index, nil, func(e *kv.Entry) bool {
		examined++
		db := namespace.Of(e.Key)
		hash := xxhash.Sum64(e.Key)
		if !e.Deleted && db == namespace.Internal {
			internal++
		}
		if e.Deleted || db == namespace.Internal || c.flushed(e.Key, e.Version) {
			return true
		}
		stored.add(db, hash, e.Expires, 1)
		soonest = min(soonest, cmp.Or(e.Expires, soonest))
		if e.Live(now) {
			live.add(db, hash, e.Expires, 1)
		}
		return true
	})
	if err != nil {
		return nil, 0, fmt.Errorf("count the keys of partition %d: %w", index, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.changes == changes && p.writing == 0:
		p.tallies = append(p.inline[:0], stored...)
		p.soonest = soonest
		p.accuracy = exact
		p.internal = internal
	case p.accuracy != exact:
		p.tallies = append(p.inline[:0], stored...)
		p.accuracy = c.inexact(estimated)
		p.internal = internal
	}
	return live, examined, nil
}
