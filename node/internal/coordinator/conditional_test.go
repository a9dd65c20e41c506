package coordinator_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/internal/coordinator"
)

func create(key []byte) kv.Op {
	return kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key}, If: &kv.Condition{NoneMatchAny: true}}
}

// awaitNoPromises waits until no replica has an open promise.
func (c *cluster) awaitNoPromises() {
	c.t.Helper()
	for _, n := range c.running() {
		c.await(func() bool { return len(n.Replica.Promises.Overdue(time.Now().Add(time.Hour))) == 0 })
	}
}

// A promise that a failed conditional write left behind would block repairs.
func TestFailedConditionsLeaveNoPromise(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3).grow(3)
	for i := range 20 {
		key := fmt.Append(nil, "k", i)
		first := put(key, "v")
		first.Need = kv.All // A replica that got it after a promise would refuse it, and a read would repair that.
		before := c.node("n1").mustDo(first).Entry.Version
		op := create(key)
		if r := c.node("n2").Do(t.Context(), &op, nil); !errors.Is(r.Err, kv.ErrPrecondition) {
			t.Fatalf("create an existing key: %v", r.Err)
		}
		// This write gets past the first read, as when another writer comes in between.
		if r := c.node("n3").WriteWithoutRead(t.Context(), &op); !errors.Is(r.Err, kv.ErrPrecondition) {
			t.Fatalf("create an existing key: %v", r.Err)
		}
		c.awaitNoPromises() // They are withdrawn in the background, and a read that meets one restamps the key.
		if now := c.node("n1").mustDo(get(key)).Entry.Version; now != before {
			t.Errorf("%s has version %v, had %v, and nobody wrote it", key, now, before)
		}
	}
}

// At most one of several coordinators creates a key. They wait for all replicas, so promises are withdrawn
// while entries are accepted, and the two must not share memory.
func TestConcurrentCoordinatorsHaveOneWinner(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3).grow(3)
	for i := range 50 {
		op := create(fmt.Append(nil, "k", i))
		op.Need = kv.All
		var created atomic.Int32
		var writing sync.WaitGroup
		for _, n := range c.running() {
			writing.Go(func() {
				err := n.WriteWithoutRead(t.Context(), &op).Err
				if err == nil {
					created.Add(1)
				}
				if errors.Is(err, node.ErrNotReady) {
					t.Error(err)
				}
			})
		}
		writing.Wait()
		if created.Load() > 1 {
			t.Errorf("%s was created %d times", op.Key, created.Load())
		}
	}
}

// Repairs and reads restamp a key whose writer has failed. A concurrent read or condition that loses to
// a restamp starts again.
func TestConcurrentRestampsFailNoOperation(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3).grow(3)
	key := []byte("k")
	c.node("n1").mustDo(put(key, "v"))
	restamping, stop := context.WithCancel(t.Context())
	var others sync.WaitGroup
	for _, n := range c.running()[:2] {
		others.Go(func() {
			for restamping.Err() == nil {
				_ = n.Restamp(restamping, key)
			}
		})
	}
	n := c.node("n3")
	op := create(key)
	for range 500 {
		err := n.WriteWithoutRead(t.Context(), &op).Err
		if !errors.Is(err, kv.ErrPrecondition) && !errors.Is(err, kv.ErrConflict) {
			t.Errorf("create an existing key: %v", err)
		}
		read := coordinator.NewCallOfOne(n.state(), new(get(key)))
		n.One(t.Context(), n.state(), &read.Call, nil)
		if err := read.Results[0].Err; err != nil {
			t.Errorf("read: %v", err)
		}
	}
	stop()
	others.Wait()
}
