package fieldexpiry

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/storescan"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

// fakeNode is a node whose updates apply to its own store.
type fakeNode struct {
	kv.Store
	sweeper *Sweeper
	ring    *ring.Ring
	reclaim kv.Func

	mu             sync.Mutex
	entries        map[string]kv.Entry
	replicas       []string
	jumped         time.Duration // how far the clocks are ahead of what has safely passed
	failures       int           // of the next updates
	updates, scans int
}

func (n *fakeNode) Ring() *ring.Ring         { return n.ring }
func (*fakeNode) Name() string               { return "self" }
func (n *fakeNode) Replicas([]byte) []string { return n.replicas }
func (n *fakeNode) Now() int64               { return time.Now().Add(n.jumped).UnixMilli() }
func (*fakeNode) Passed() int64              { return time.Now().UnixMilli() - 1000 }

func (n *fakeNode) Peek(_ context.Context, key []byte) (kv.Entry, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.entries[string(key)], nil
}

func (n *fakeNode) Scan(_ context.Context, partition int, _ []byte, visit func(*kv.Entry) bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.scans++
	for _, e := range n.entries {
		if kv.Partition(e.Key, ringtest.Partitions) == partition {
			visit(&e)
		}
	}
	return nil
}

func (n *fakeNode) DoAll(ctx context.Context, ops []kv.Op) []node.Reply {
	replies := make([]node.Reply, len(ops))
	for i, op := range ops {
		old, _ := n.Peek(ctx, op.Key)
		if c, claimed := claim.Parse(&old); claimed {
			old = c.Entry
		}
		claim.Unwrap(&old)
		n.mu.Lock()
		n.updates++
		n.failures--
		failed := n.failures >= 0
		n.mu.Unlock()
		next, answer, err := n.reclaim(&old, nil, n.Now())
		replies[i].Entry.Value, replies[i].Err = answer, err
		if failed {
			replies[i].Err = kv.ErrUnavailable
		} else {
			n.write(op.Key, *next)
		}
	}
	return replies
}

func (n *fakeNode) write(key []byte, e kv.Entry) {
	n.mu.Lock()
	e.Key = key
	n.entries[string(key)] = e
	n.mu.Unlock()
	n.sweeper.Observe([]kv.Entry{e})
}

// expiringHash returns a hash with a field for each TTL, where 0 is none.
func expiringHash(key string, ttls ...time.Duration) kv.Entry {
	fields := make([]collection.Element, len(ttls))
	for i, ttl := range ttls {
		fields[i].Name = fmt.Append(nil, i)
		if ttl > 0 {
			fields[i].Expires = time.Now().Add(ttl).UnixMilli()
		}
	}
	e := kv.Entry{Key: []byte(key), ContentType: collection.Hash.ContentType()}
	e.Value, _ = collection.Encode(collection.Hash, fields)
	collection.SetKeyExpiry(&e, 0)
	return e
}

// sweeping runs a test on a node that starts after setup.
func sweeping(t *testing.T, setup func(*fakeNode), test func(*testing.T, *fakeNode)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{ring: ringtest.New(t, 1, 1), entries: map[string]kv.Entry{}, replicas: []string{"self"}, reclaim: command.Functions()[command.Reclaim(nil).Change.Func]}
		n.sweeper = New(n, n, n, ringtest.Partitions, 20*storescan.TimerBytes)
		setup(n)
		go n.sweeper.Run(t.Context())
		time.Sleep(time.Second)
		test(t, n)
	})
}

// expect advances the clock, and checks the totals of stored fields and of updates.
func (n *fakeNode) expect(t *testing.T, after time.Duration, fields, updates int) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	stored := 0
	for _, e := range n.entries {
		count, _, _ := collection.Stat(collection.Hash, e.Value)
		stored += count
	}
	if stored != fields || n.updates != updates {
		t.Errorf("%d fields after %d updates, want %d after %d", stored, n.updates, fields, updates)
	}
}

func TestRemovesEachFieldWhenItIsDue(t *testing.T) {
	sweeping(t, func(*fakeNode) {}, func(t *testing.T, n *fakeNode) {
		n.write([]byte("k"), expiringHash("k", 0, time.Minute, 2*time.Minute))
		n.expect(t, time.Minute-tick, 3, 0)
		n.expect(t, 2*tick, 2, 1)
		n.expect(t, time.Minute, 1, 2)
		n.expect(t, time.Minute, 1, 2)
		if n.scans != ringtest.Partitions {
			t.Errorf("%d scans", n.scans)
		}
	})
}

func TestFindsMoreStoredHashesThanItsScheduleHolds(t *testing.T) {
	sweeping(t, func(n *fakeNode) {
		for i := range 100 {
			n.entries[fmt.Sprint(i)] = expiringHash(fmt.Sprint(i), 0, time.Duration(2+i%10)*time.Second)
		}
	}, func(t *testing.T, n *fakeNode) {
		n.expect(t, 5*time.Second+5*tick, 150, 50)
		n.expect(t, 5*time.Second, 100, 100)
	})
}

func TestSeesHashesOfTransactions(t *testing.T) {
	sweeping(t, func(*fakeNode) {}, func(t *testing.T, n *fakeNode) {
		e := expiringHash("", 0, time.Second)
		n.write([]byte("claimed"), (&claim.Claim{Entry: e}).Stored())
		n.write([]byte("released"), *claim.Released(&e))
		n.expect(t, 2*time.Second, 2, 2)
	})
}

func TestLeavesOtherEntriesAlone(t *testing.T) {
	sweeping(t, func(*fakeNode) {}, func(t *testing.T, n *fakeNode) {
		n.write(namespace.Internal.Key([]byte("an import")), expiringHash("", 0, time.Second))
		n.write([]byte("replaced"), expiringHash("", 0, time.Second))
		n.write([]byte("replaced"), expiringHash("", 0, time.Hour))
		n.write([]byte("expires whole"), expiringHash("", time.Second, time.Second))
		n.expect(t, time.Minute, 6, 0)
	})
}

func TestLaterReplicasWaitTheirTurn(t *testing.T) {
	sweeping(t, func(n *fakeNode) { n.replicas = []string{"a", "b", "self"} }, func(t *testing.T, n *fakeNode) {
		n.write([]byte("missed"), expiringHash("", 0, time.Second))
		n.write([]byte("done"), expiringHash("", 0, time.Second))
		n.expect(t, 10*time.Second, 4, 0)
		n.write([]byte("done"), expiringHash("", 0))
		n.expect(t, 2*time.Second, 2, 1)
	})
}

func TestRetriesAfterAFailure(t *testing.T) {
	sweeping(t, func(n *fakeNode) { n.failures = 2 }, func(t *testing.T, n *fakeNode) {
		n.write([]byte("k"), expiringHash("", 0, time.Second))
		n.expect(t, 2*time.Second, 2, 1)
		n.expect(t, time.Minute, 1, 3)
	})
}

func TestRemovesNothingEarlyAfterTheClocksHaveJumped(t *testing.T) {
	sweeping(t, func(n *fakeNode) { n.jumped = time.Hour }, func(t *testing.T, n *fakeNode) {
		n.write([]byte("k"), expiringHash("", 0, 30*time.Minute))
		n.expect(t, time.Minute, 2, 0)
	})
}
