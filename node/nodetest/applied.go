package nodetest

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
)

// reportApplied calls Options.applied for the entries that a write has stored, even if others have failed.
func (s *store) reportApplied(entries []kv.Entry, done []kv.Applied, err error) {
	if s.applied == nil {
		return
	}
	for i := range entries {
		if err == nil || (done != nil && !done[i].Held.IsZero()) {
			s.applied(s.name, entries[i].Key)
		}
	}
}

var _ evict.CacheSource = (*store)(nil)

// Cache returns nil unless the store has an eviction policy.
func (s *store) Cache() evict.Cache {
	cache := s.Store.Cache()
	if cache == nil {
		return nil
	}
	return reportingCache{cache, s}
}

// reportingCache reports the writes that bypass the store's Apply.
type reportingCache struct {
	evict.Cache
	store *store
}

// Admit implements [evict.Cache].
func (c reportingCache) Admit(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	err := c.Cache.Admit(ctx, entries, done)
	c.store.reportApplied(entries, done, err)
	return err
}
