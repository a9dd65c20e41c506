package memorykv

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
)

// Purge implements [kv.Purger]. It ignores ctx, because it never waits long.
func (m *Store) Purge(_ context.Context, refs []kv.Ref, purged []bool) error {
	clear(purged)
	for n := 0; n < len(refs); {
		next, err := m.purgeRun(refs, purged, n)
		if err != nil {
			return err
		}
		n = next
	}
	return nil
}

// purgeRun locks the shard of refs[n], and purges that ref and the following ones of the same shard, up to
// maxHold. It returns the index of the first ref that it did not process.
func (m *Store) purgeRun(refs []kv.Ref, purged []bool, n int) (next int, err error) {
	at := m.place(refs[n].Key)
	shard := at.shard
	s := &m.shards[shard]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return n, kv.ErrClosed
	}
	for work := 0; at.shard == shard; {
		did := m.purge(s, at, &refs[n])
		if purged != nil {
			purged[n] = did
		}
		work += holdEntry + len(refs[n].Key)
		n++
		if n == len(refs) || work >= maxHold {
			break
		}
		at = m.place(refs[n].Key)
	}
	return n, nil
}

// purge removes ref's entry if it has exactly ref's version, and reports whether it did. It then compacts the
// shard if needed. The caller must hold the shard's lock.
func (m *Store) purge(s *shard, at place, ref *kv.Ref) bool {
	removed := m.remove(s, at, ref)
	if removed && s.arena.wasteful() {
		m.evacuate(s)
	}
	return removed
}

// remove removes ref's entry if it has exactly ref's version, and reports whether it did. It never compacts
// the shard, so no other record moves.
func (m *Store) remove(s *shard, at place, ref *kv.Ref) bool {
	t := &s.tables[at.table]
	sl := t.find(&s.arena, at.tag, ref.Key)
	if sl == nil {
		return false
	}
	old := m.dict.parse(s.arena.at(sl.loc()))
	if old.version != ref.Version {
		return false
	}
	m.notify(&old, nil)
	m.uncount(s, at.table, &old)
	s.entries--
	m.cache.account(-footprint(old.flags, old.size))
	s.arena.kill(sl.loc(), old.size)
	t.remove(t.bucketOf(*sl), *sl)
	t.used--
	if t.used == 0 {
		m.resident.Add(-int64(int(t.n) * bucketBytes))
		t.setBuckets(nil)
	}
	return true
}
