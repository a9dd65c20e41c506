package coordinator_test

import (
	"context"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/internal/coordinator"
	"github.com/thunderdb/thunderdb/node/peer"
)

// gatedStore holds up large writes until open is closed.
type gatedStore struct {
	*memorykv.Store
	open chan struct{}
}

func (s gatedStore) Apply(ctx context.Context, entries []kv.Entry, applied []kv.Applied) error {
	if len(entries) > 0 && len(entries[0].Value) > 1000 {
		<-s.open
	}
	return s.Store.Apply(ctx, entries, applied)
}

func TestWriteWaitsForSpaceInAReplicasQueue(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2).grow(1)
	gated := gatedStore{c.newStore(), make(chan struct{})}
	open := sync.OnceFunc(func() { close(gated.open) })
	defer open()
	c.start("n2", gated)
	c.awaitRing(2)
	n := c.node("n1")
	value := make([]byte, timelimit.VeryLargeTransfer-1) // A larger one would be stored here last.
	memory := peer.NewMemory(nil)
	writes := memory.QueueBytes()/len(value) + 1
	done := make(chan error, writes)
	keys := map[uint16][]byte{} // Each key has its own lock, so that no write waits for another.
	for key := range c.keysOf("n1") {
		keys[coordinator.StripeOf(key)] = key
		if len(keys) == writes {
			break
		}
	}
	for _, key := range keys {
		op := &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, Value: value}}
		go func() { // Node.Do would retry a failed write.
			call := coordinator.NewCallOfOne(n.state(), op)
			n.All(t.Context(), n.state(), &call.Call)
			done <- call.Results[0].Err
		}()
	}
	// A coordinator writes to its own store after it has tried the queue.
	c.await(func() bool { return n.Stats().Entries == int64(writes) })
	open()
	for range writes {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}
