package nodetest

import (
	"context"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/ability"
	"github.com/thunderdb/thunderdb/kv"
)

// syncedStore is a store with group commit: it runs one fsync at a time, and the writes that arrive meanwhile share the next.
type syncedStore struct {
	*store
	fsync time.Duration

	syncMu    sync.Mutex // guards lastStart
	lastStart time.Time  // It is in the future if an fsync is queued.
}

func (s *syncedStore) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	if !ability.IsWithoutSync(ctx) {
		time.Sleep(s.untilSynced())
	}
	return s.store.Apply(ctx, entries, done)
}

func (s *syncedStore) SaveMeta(ctx context.Context, name string, data []byte) error {
	time.Sleep(s.untilSynced())
	return s.store.SaveMeta(ctx, name, data)
}

// untilSynced returns how long a write takes that arrives now.
func (s *syncedStore) untilSynced() time.Duration {
	s.syncMu.Lock()
	defer s.syncMu.Unlock()
	now := time.Now()
	switch lastEnd := s.lastStart.Add(s.fsync); {
	case !now.Before(lastEnd):
		s.lastStart = now
	case !now.Before(s.lastStart):
		s.lastStart = lastEnd
	}
	return s.lastStart.Add(s.fsync).Sub(now)
}
