package coordinator_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// damageableStore is a store whose partitions can be closed, but not reopened.
type damageableStore struct {
	*memorykv.Store
	gate *damage.Gate
}

func (s damageableStore) DamageControl() damage.Control { return s }
func (s damageableStore) Gate() *damage.Gate            { return s.gate }
func (damageableStore) Report() damage.Report           { return damage.Report{} }
func (damageableStore) Repaired([]int, uint64) error    { return errors.ErrUnsupported }

func (damageableStore) Salvage(context.Context, []int, func([]kv.Entry) error) error { return nil }

func (s damageableStore) Get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	if err := s.gate.CheckKey(ctx, key); err != nil {
		return kv.Entry{}, err
	}
	return s.Store.Get(ctx, key, dst)
}

// withDamagedKey returns a cluster in which n1 cannot repair the partition of k, because n3 is down.
func withDamagedKey(t *testing.T) (c *cluster, damaged []int) {
	t.Helper()
	c = newCluster(t, 3)
	store := damageableStore{Store: c.newStore(), gate: damage.NewGate(partitions)}
	c.start("n1", store)
	c.grow(3)
	c.kill("n3")
	damaged = []int{kv.Partition([]byte("k"), partitions)}
	store.gate.Close(damaged, "000007.sst")
	store.gate.MarkEmptied(damaged)
	return c, damaged
}

func promiseInviting(n *testNode) kv.Op {
	op := kv.Op{Verb: kv.Promise, Entry: entryAt("k", -time.Second)}
	op.Value = nil
	opkind.Invite(&op, n.Self.ID)
	return op
}

// offerChosen gives a repair an entry that passes its floor.
func offerChosen(ctx context.Context, n *testNode, e kv.Entry) error {
	vouch := func(_ context.Context, ops []kv.Op) { ops[0].Tag = []byte(attempt.Chosen) }
	return n.Replica.Refilling(true, vouch).Offer(ctx, []kv.Entry{e})[0].Err
}

func TestDamagedReplicaPromisesOnlyIfInvited(t *testing.T) {
	t.Parallel()
	c, _ := withDamagedKey(t)
	n := c.node("n1")
	copied := entryAt("k", -time.Minute)
	if err := offerChosen(t.Context(), n, copied); err != nil {
		t.Fatal(err)
	}
	if r := c.serve(n, promiseInviting(c.node("n2"))); !errors.Is(r.Err, damage.ErrPartition) {
		t.Errorf("a promise that invites another replica returns %v", r.Err)
	}
	if r := c.serve(n, promiseInviting(n)); r.Err != nil || r.Entry.Version != copied.Version {
		t.Errorf("the invited replica answers %v, %v, want the version that it has copied", r.Entry.Version, r.Err)
	}
}

func TestOnlyARecoveryDropsAnInvitedPromise(t *testing.T) {
	t.Parallel()
	c, damaged := withDamagedKey(t)
	n := c.node("n1")
	older := entryAt("k", -time.Minute)
	if err := errors.Join(c.serve(n, promiseInviting(n)).Err, n.Replica.BeginRefill(t.Context(), damaged)); err != nil {
		t.Fatal(err)
	}
	if err := offerChosen(t.Context(), n, older); !errors.Is(err, kv.ErrConflict) {
		t.Errorf("an older entry gets %v in a repair, want a conflict", err)
	}
	if err := n.Replica.Salvage(t.Context(), damaged); err != nil {
		t.Fatal(err)
	}
	if err := offerChosen(t.Context(), n, older); err != nil {
		t.Errorf("it gets %v in a recovery", err)
	}
}

// n1 and n2 are a majority, but n1 and n3 may have acknowledged a write that n2 has missed.
func TestRewriteWithDamagedReplicasNeedsEnoughIntactOnes(t *testing.T) {
	t.Parallel()
	c, _ := withDamagedKey(t)
	stale := entryAt("k", -time.Minute)
	c.mustServe(c.node("n2"), kv.Apply, stale)
	if err := c.node("n1").Settle(t.Context(), stale.Key); err == nil {
		t.Error("the rewrite has succeeded")
	}
	if held, err := c.node("n2").Store.Get(t.Context(), stale.Key, nil); err != nil || held.Version != stale.Version {
		t.Errorf("n2 holds version %v, %v, want %v", held.Version, err, stale.Version)
	}
}
