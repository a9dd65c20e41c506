package coordinator_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
)

// contendedStore is a slow store in which a newer write of k arrives during every prepare round.
type contendedStore struct {
	kv.Store
	idle   atomic.Bool // It says that the writer has stopped.
	writes atomic.Int32
}

func (s *contendedStore) Get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	const latency = 20 * time.Millisecond
	if string(key) == "k" && !s.idle.Load() {
		sleep.For(ctx, latency)
		if err := s.Apply(ctx, []kv.Entry{entryAt("k", time.Second)}, nil); err != nil {
			return kv.Entry{}, err
		}
		s.writes.Add(1)
	}
	return s.Store.Get(ctx, key, dst)
}

func TestStarvingSettleDoesNotBlockADrain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	store := &contendedStore{Store: c.newStore()}
	n := c.start("n1", store)
	c.awaitRing(1)
	settled := make(chan error, 1)
	go func() { settled <- n.Settle(t.Context(), []byte("k")) }()
	c.await(func() bool { return store.writes.Load() > 1 })

	if err := n.Self.Keeper.AwaitRequests(t.Context()); err != nil {
		t.Error(err)
	}
	store.idle.Store(true)
	if err := <-settled; err != nil {
		t.Errorf("Settle has not outlasted the drain, and fails after %d attempts: %v", store.writes.Load(), err)
	}
}
