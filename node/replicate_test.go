package node

import (
	"context"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/internal/base/transfer"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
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
	c := newReplicated(t, 1, 2)
	store, err := memorykv.New(memorykv.Options{Partitions: testPartitions})
	if err != nil {
		t.Fatal(err)
	}
	gated := gatedStore{store, make(chan struct{})}
	open := sync.OnceFunc(func() { close(gated.open) })
	defer open()
	c.startOver("n2", gated)
	c.awaitRing(2)
	n := c.node("n1")
	value := make([]byte, transfer.VeryLarge-1) // a larger one would be stored here last
	writes := n.memory.QueueBytes()/len(value) + 1
	done := make(chan error, writes)
	keys := map[uint64][]byte{} // by lock, so that no write waits for another
	for i := 0; len(keys) < writes; i++ {
		key := []byte(c.keyOf("n1", "k", i))
		keys[stripeOf(key)] = key
	}
	for _, key := range keys {
		op := &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, Value: value}}
		go func() { // not by Do, which would repair a failed write
			call := newCallOfOne(n.keeper.State(), op)
			n.coordinateAllHere(t.Context(), &call.Call)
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
