package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Conditional writes that come to nothing leave no promise behind, which would
// stand in the way of repairs.
func TestFailedConditionsLeaveNoPromise(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	for i := range 20 {
		key := fmt.Sprintf("k%d", i)
		// All have to hold it: who gets it after a promise refuses it, and reads mend that.
		put := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: []byte("v")}, Need: kv.All}
		before := c.mustDo(c.node("n1"), &put).Entry.Version
		create := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key)}, If: &kv.Condition{NoneMatchAny: true}}
		if r := c.node("n2").Do(t.Context(), &create, nil); !errors.Is(r.Err, kv.ErrPrecondition) {
			t.Fatalf("created what is there: %v", r.Err)
		}
		a := c.node("n3")
		admitted, err := a.admit(t.Context(), 0, 0)
		if err != nil {
			t.Fatal(err)
		}
		// Past the first look, as when another writer comes in between.
		r := writeWithoutRead(t.Context(), a, admitted.s, &create)
		admitted.release()
		if !errors.Is(r.Err, kv.ErrPrecondition) {
			t.Fatalf("created what is there: %v", r.Err)
		}
		c.awaitNoPromises() // they are withdrawn in the background, and a read that meets one ends it
		if now := c.mustDo(c.node("n1"), &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}}).Entry.Version; now != before {
			t.Errorf("%s has version %v, had %v, and nobody wrote it", key, now, before)
		}
	}
}

// Of writers that want to create a key, each with another coordinator, at most
// one does. As all replicas are asked for, promises are withdrawn and entries
// accepted at the same time, which must not meet in one piece of memory.
func TestCoordinatorsAtOnceHaveOneWinner(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	nodes := c.nodes()
	for i := range 50 {
		create := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Appendf(nil, "k%d", i)}, Need: kv.All, If: &kv.Condition{NoneMatchAny: true}}
		var created atomic.Int32
		var writing sync.WaitGroup
		for _, n := range nodes {
			writing.Go(func() {
				a, err := n.admit(t.Context(), 0, 0)
				if err != nil {
					t.Error(err)
					return
				}
				defer a.release()
				if writeWithoutRead(t.Context(), n, a.s, &create).Err == nil {
					created.Add(1)
				}
			})
		}
		writing.Wait()
		if created.Load() > 1 {
			t.Errorf("%s was created %d times", create.Key, created.Load())
		}
	}
}

// Repairs and reads give a key a new stamp where a promise has come to nothing. Who does it at
// the same time, or judges a condition, begins again where it was slower.
func TestNewStampsAtOnceFailNobody(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	c.put(c.node("n1"), "k", "v")
	restamping, stop := context.WithCancel(t.Context())
	var others sync.WaitGroup
	for _, n := range c.nodes()[:2] {
		others.Go(func() {
			for restamping.Err() == nil {
				_ = acceptors{n: n, s: n.keeper.State()}.restamp(restamping, []byte("k"))
			}
		})
	}
	n := c.node("n3")
	create := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("k")}, If: &kv.Condition{NoneMatchAny: true}}
	for range 500 {
		if r := writeWithoutRead(t.Context(), n, n.keeper.State(), &create); !errors.Is(r.Err, kv.ErrPrecondition) && !errors.Is(r.Err, kv.ErrConflict) {
			t.Errorf("create what is there: %v", r.Err)
		}
		if r := n.get(t.Context(), n.keeper.State(), &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte("k")}}, nil); r.Err != nil {
			t.Errorf("read: %v", r.Err)
		}
	}
	stop()
	others.Wait()
}

// awaitNoPromises waits until no node has promised anything that it has not kept.
func (c *cluster) awaitNoPromises() {
	c.t.Helper()
	c.await(func() bool {
		for _, n := range c.nodes() {
			if len(n.replica.Promises.Overdue(time.Now().Add(time.Hour))) > 0 {
				return false
			}
		}
		return true
	})
}

// writeWithoutRead runs a dependent write whose local copy is missing, and takes no lock.
func writeWithoutRead(ctx context.Context, n *Node, s *topology.State, op *kv.Op) kv.Result {
	var results [2]kv.Result
	// A barrier that any version satisfies forces the prepare round.
	ops := []kv.Op{*op, {Verb: kv.Barrier, Entry: kv.Entry{Key: op.Key, Version: kv.Version{Time: 1}}}}
	n.proposer.Run(ctx, acceptors{n: n, s: s}, ops, results[:], func([]byte) kv.Entry { return kv.Entry{} })
	return results[0]
}
