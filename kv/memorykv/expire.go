package memorykv

import (
	"context"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
)

// sweeper is the position at which the next call to Expire resumes.
type sweeper struct {
	mu        sync.Mutex // serializes Expire, guards all below
	partition int
	slot      int
	key       []byte // reused buffer for the key of the expired entry
}

// sweepSlots is the maximum number of slots that Expire examines each time it locks a shard.
const sweepSlots = 256

// Expire implements [kv.Expirer]. One call makes at most one pass over the store, and skips partitions that
// have no entries with an expiry. If ctx is canceled, it stops and returns ctx's error.
func (m *Store) Expire(ctx context.Context, now int64, budget int) (int, error) {
	w := &m.sweep
	w.mu.Lock()
	defer w.mu.Unlock()
	swept := 0
	for passed := 0; passed <= m.partitions && budget > 0; {
		if err := ctx.Err(); err != nil {
			return swept, err
		}
		examined, n, err := m.sweepSome(now, budget)
		if err != nil {
			return swept, err
		}
		budget -= examined
		swept += n
		if w.slot == 0 {
			passed++
		}
	}
	return swept, nil
}

// sweepSome examines up to sweepSlots slots at the sweeper's position, and advances that position. It returns
// how many entries it examined, and how many of them it turned into tombstones.
func (m *Store) sweepSome(now int64, budget int) (examined, swept int, err error) {
	w := &m.sweep
	shard, table := m.locate(w.partition)
	s := &m.shards[shard]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return 0, 0, kv.ErrClosed
	}
	// The table may have changed since the previous call. A record whose slot has moved before the sweeper's
	// position is examined in the next pass.
	buckets := s.tables[table].buckets()
	slots := len(buckets) * len(bucket{})
	end := min(w.slot+sweepSlots, slots)
	if s.expiring[table] == 0 {
		w.slot = slots
	}
	for ; w.slot < end && examined < budget; w.slot++ {
		sl := &buckets[w.slot/len(bucket{})][w.slot%len(bucket{})]
		if *sl == 0 {
			continue
		}
		examined++
		if m.sweepSlot(s, table, sl, now) {
			swept++
		}
	}
	if w.slot >= slots {
		w.slot = 0
		w.partition = (w.partition + 1) % m.partitions
	}
	return examined, swept, nil
}

// sweepSlot turns the entry that sl points to into a tombstone if it has expired, and reports whether it did.
func (m *Store) sweepSlot(s *shard, table uint32, sl *slot, now int64) bool {
	r := m.dict.parse(s.arena.at(sl.loc()))
	if r.flags&flagDeleted != 0 || r.expires == 0 || now < r.expires {
		return false
	}
	m.sweep.key = append(m.sweep.key[:0], r.key...)
	d := m.dict.draft(&kv.Entry{Key: m.sweep.key, Version: r.version, Expires: r.expires, Deleted: true})
	// The tombstone normally fits in place of the old record, even in a full store. If it does not fit, the
	// expired entry stays.
	if m.replace(s, table, sl, &r, &d) > 0 {
		return false
	}
	if s.arena.wasteful() {
		m.evacuate(s)
	}
	return true
}
