package coordinator_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// watchedStore is a store that may block, as a disk does. It records its writes, and can pause after a read.
type watchedStore struct {
	*memorykv.Store
	afterGet atomic.Pointer[func(key []byte)]

	mu     sync.Mutex // It guards writes.
	writes [][]int    // For each call of Apply, this has the sizes of the values.
}

func (*watchedStore) NonBlocking() bool { return false }

func (s *watchedStore) Get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	e, err := s.Store.Get(ctx, key, dst)
	if hook := s.afterGet.Load(); hook != nil {
		(*hook)(key)
	}
	return e, err
}

func (s *watchedStore) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	var sizes []int
	for i := range entries {
		if bytes.HasPrefix(entries[i].Key, []byte("k")) {
			sizes = append(sizes, len(entries[i].Value))
		}
	}
	s.mu.Lock()
	if len(sizes) > 0 {
		s.writes = append(s.writes, sizes)
	}
	s.mu.Unlock()
	return s.Store.Apply(ctx, entries, done)
}

// takeWrites returns the writes since its last call.
func (s *watchedStore) takeWrites() [][]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	writes := s.writes
	s.writes = nil
	return writes
}

// startAlone returns the only node of a cluster, whose keys k0, k1 and so on have a value, and an append to each.
func startAlone(t *testing.T, keys int, value string) (*testNode, *watchedStore, []kv.Op) {
	t.Helper()
	c := newCluster(t, 1)
	store := &watchedStore{Store: c.newStore()}
	n := c.start("n1", store)
	c.awaitRing(1)
	var appends []kv.Op
	for i := range keys {
		key := fmt.Append(nil, "k", i)
		n.mustDo(put(key, value))
		appends = append(appends, appendTo(key, "+"))
	}
	store.takeWrites()
	return n, store, appends
}

// mustDoAll runs a client's operations, and fails the test unless all succeed and their keys then have a value.
func (n *testNode) mustDoAll(ops []kv.Op, want string) {
	t := n.cluster.t
	t.Helper()
	for i, reply := range n.DoAll(t.Context(), ops) {
		if reply.Err != nil {
			t.Fatalf("%s of %q: %v", ops[i].Verb, ops[i].Key, reply.Err)
		}
		if got := string(n.mustDo(get(ops[i].Key)).Entry.Value); got != want {
			t.Fatalf("%q is %.20q of %d bytes, want %.20q of %d", ops[i].Key, got, len(got), want, len(want))
		}
	}
}

func TestDependentWritesOnTheOnlyReplicaShareAWrite(t *testing.T) {
	t.Parallel()
	n, store, appends := startAlone(t, 200, "old")
	n.mustDoAll(appends, "old+")
	if writes := store.takeWrites(); len(writes) != 1 {
		t.Errorf("%d appends took %d writes of the store, want 1", len(appends), len(writes))
	}
}

func TestDependentWritesOnTheOnlyReplicaHaveTheirOwnOutcomes(t *testing.T) {
	t.Parallel()
	n, _, appends := startAlone(t, 3, "old")
	create := func(key string) kv.Op {
		op := put([]byte(key), "new")
		op.If = &kv.Condition{NoneMatchAny: true}
		return op
	}
	replies := n.DoAll(t.Context(), []kv.Op{appends[0], create("k1"), create("k3"), appends[2], appends[0], create("k3")})
	versions := map[kv.Version]bool{}
	for i, want := range []error{nil, kv.ErrPrecondition, nil, nil, nil, kv.ErrPrecondition} {
		if !errors.Is(replies[i].Err, want) {
			t.Errorf("write %d: got %v, want %v", i, replies[i].Err, want)
		}
		if want == nil {
			versions[replies[i].Entry.Version] = true
		}
	}
	if len(versions) != 4 {
		t.Errorf("4 writes have %d versions", len(versions))
	}
	for key, want := range map[string]string{"k0": "old++", "k1": "old", "k2": "old+", "k3": "new"} {
		if got := string(n.mustDo(get([]byte(key))).Entry.Value); got != want {
			t.Errorf("%s is %q, want %q", key, got, want)
		}
	}
}

func TestRunOnTheOnlyReplicaHoldsFewLargeValues(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("v", 1<<20)
	for name, c := range map[string]struct{ stored, suffix string }{"read": {large, "+"}, "written": {"", large}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, store, appends := startAlone(t, 10, c.stored)
			for i := range appends {
				appends[i] = appendTo(appends[i].Key, c.suffix)
			}
			n.mustDoAll(appends, c.stored+c.suffix)
			for _, sizes := range store.takeWrites() {
				if len(sizes) > 4 {
					t.Errorf("one write of the store has %d values of 1 MiB, want at most 4", len(sizes))
				}
			}
		})
	}
}

// The flush begins once the run has read all its keys. It ends before the run has its versions, or after that.
func TestRunOnTheOnlyReplicaCarriesNothingAcrossAFlush(t *testing.T) {
	t.Parallel()
	for _, outlastsRead := range []bool{false, true} {
		t.Run(fmt.Sprint("outlasts the read: ", outlastsRead), func(t *testing.T) {
			t.Parallel()
			n, store, appends := startAlone(t, 5, "old")
			var flushing sync.WaitGroup
			defer flushing.Wait()
			store.afterGet.Store(new(func(key []byte) {
				if !bytes.Equal(key, appends[len(appends)-1].Key) {
					return
				}
				store.afterGet.Store(nil)
				req := replica.FlushRequest{ID: 1, Ring: n.state().Version()}
				prepared, err := n.Replica.PrepareFlush(t.Context(), req)
				req.Times[0] = prepared.Clock + 1
				finish := func() {
					if _, flushErr := n.Replica.Flush(t.Context(), req); errors.Join(err, flushErr) != nil {
						t.Error(errors.Join(err, flushErr))
					}
				}
				if !outlastsRead {
					finish()
					return
				}
				flushing.Go(func() {
					n.cluster.await(func() bool { return n.HLC.Last() > prepared.Clock })
					finish()
				})
			}))
			n.mustDoAll(appends, "+")
		})
	}
}

// A transaction on many keys renews their diversions for as long as it runs.
func TestDiversionsOnTheOnlyReplicaReadNothing(t *testing.T) {
	t.Parallel()
	n, store, appends := startAlone(t, 2, "old")
	store.afterGet.Store(new(func(key []byte) {
		if bytes.HasPrefix(key, []byte("k")) {
			t.Errorf("%q was read", key)
		}
	}))
	for _, reply := range n.DoAll(t.Context(), claim.Diversions([]string{"k0", "k1"}, claim.MaxDiversion)) {
		if !errors.Is(reply.Err, kv.ErrPrecondition) {
			t.Errorf("got %v, want a diversion in effect", reply.Err)
		}
	}
	store.afterGet.Store(nil)
	if err := n.Do(t.Context(), &appends[1], nil).Err; !errors.Is(err, claim.ErrClaimed) {
		t.Errorf("a diverted write: got %v, want %v", err, claim.ErrClaimed)
	}
}

func TestOnlyReplicaReleasesValuesThatWereWrittenUnderAHigherLimit(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.configure = func(cfg *node.Config) {
		cfg.Functions = storage.Functions()
		cfg.MaxValue = 1000
	}
	n := c.grow(1).node("n1")
	for _, size := range []int{10, 2000} {
		value := strings.Repeat("v", size)
		var releases []kv.Op
		for i := range 2 {
			held := claim.Claim{ID: claim.ID{Epoch: 1, Number: 1}, Entry: put(fmt.Append(nil, "k", size+i), value).Entry}
			n.mustDo(kv.Op{Verb: kv.Put, Entry: held.Stored()})
			releases = append(releases, storage.ReleaseOp(&held))
		}
		n.mustDoAll(releases, value)
		if e := n.mustDo(get(releases[0].Key)).Entry; claim.Is(&e) {
			t.Errorf("a value of %d bytes is still claimed", size)
		}
	}
}
