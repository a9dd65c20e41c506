package memorykv

import "github.com/thunderdb/thunderdb/internal/store/ability"

var _ ability.FullChecker = (*Store)(nil)

// Full returns [kv.ErrFull], wrapped with the reason, if the store would have almost no memory for new values
// even after eviction and compaction. Writes that fit into already allocated memory may still succeed.
func (m *Store) Full() error {
	wanted := max(slabBytes, min(m.maxBytes/100, 1<<20)) + m.maxBytes/tableReserve
	lacking := m.resident.Load() + wanted - m.maxBytes - m.cache.reclaimable()
	if m.maxBytes == 0 || lacking <= 0 || lacking <= m.compactable() {
		return nil
	}
	return m.full
}

// compactable returns the bytes that compaction can free.
func (m *Store) compactable() (bytes int64) {
	for i := range m.shards {
		s := &m.shards[i]
		s.mu.Lock()
		bytes += int64(s.arena.dead / slabSize * slabBytes)
		s.mu.Unlock()
	}
	return bytes
}
