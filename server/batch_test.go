package server

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
)

// unwritableStore fails all writes while broken is set.
type unwritableStore struct {
	customStore
	broken atomic.Bool
}

func (s *unwritableStore) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	if s.broken.Load() {
		return errors.New("the test has broken the store")
	}
	return s.customStore.Apply(ctx, entries, done)
}

func TestEmbeddedBatchSaysUntilWhenAWriteMayBeApplied(t *testing.T) {
	t.Parallel()
	m := newMedium(t)
	store := &unwritableStore{customStore: m.data}
	m.data = store
	s, _ := runStoppable(t, Config{Name: "n1", OpenStore: m.open})
	store.broken.Store(true)
	defer store.broken.Store(false)

	began := time.Now()
	results, err := s.Client().Batch(t.Context(), []client.BatchOp{client.PutOp("k", nil)})
	if err != nil {
		t.Fatal(err)
	}
	if err := results[0].Err(); !errors.Is(err, client.ErrUnclear) || !results[0].Until.After(began) {
		t.Errorf("got %v until %v, want an unknown outcome with its time", err, results[0].Until)
	}
}
