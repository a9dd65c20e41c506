package nodetest

import (
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// One node completes a rebalance first, deletes a key on the new replicas, and purges the tombstone without marks.
// The other nodes still send prepare rounds to the former replica, which holds the value.
func TestFormerReplicaDoesNotRestoreAPurgedKey(t *testing.T) {
	t.Parallel()
	opts := smallStores()
	opts.Partitions = 64
	opts.Grace = 200 * time.Millisecond
	opts.Eviction = map[string]string{"": "volatile-lru"} // Such stores are collected without marks.
	scenario(t, opts, func(t *testing.T, c *Cluster) {
		const leader, lagging, former, joining = "n1", "n2", "n3", "n4"
		delaySaves := func(d time.Duration, names ...string) {
			for _, name := range names {
				c.life(name).store.saveDelay.Store(int64(d))
			}
		}
		c.Pass(5 * time.Second)
		var keys [][]byte
		for i := range 200 {
			keys = append(keys, []byte{'k', byte(i)})
			must(t, c.Put(leader, string(keys[i]), "deleted", "all"))
		}
		c.Network().TransitAll(Transit{Delay: 5 * time.Millisecond})
		old := c.Node(leader).Ring().Version()
		delaySaves(300*time.Millisecond, leader) // The last node that is done is the first to drop the old ring.
		c.Start(joining)
		must(t, c.await(time.Millisecond, func() error {
			if n := c.Node(leader); n.Ring().Version() == old || n.Upkeep().Changing {
				return errors.New("the rebalance is not complete")
			}
			return nil
		}))
		delaySaves(time.Minute, lagging, former, joining)
		c.Pass(100 * time.Millisecond)
		delaySaves(0, c.Live()...) // Only the saves in progress stay slow.

		var key []byte
		r := c.Node(leader).Ring()
		for _, k := range keys {
			if r.Owner(k) == r.Index(leader) && !r.Holds(r.Partition(k), r.Index(former)) {
				key = k
			}
		}
		if key == nil {
			t.Fatalf("%s has lost no key of %s", former, leader)
		}
		must(t, c.Delete(leader, string(key), "all"))
		awaitNoTombstones(c)
		c.Kill(leader)
		c.Pass(5 * time.Second)
		if !c.Node(lagging).Upkeep().Changing || !c.Node(joining).Upkeep().Changing {
			t.Fatal("a replica has dropped the old ring too early")
		}
		if e, err := c.Store(former).Get(t.Context(), key, nil); err != nil || e.Deleted {
			t.Fatalf("%s holds %+v, want the deleted value: %v", former, e, err)
		}

		create := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, Value: []byte("new")}, If: &kv.Condition{NoneMatchAny: true}}
		if err := c.Do(t.Context(), lagging, &create).Err; err != nil {
			t.Errorf("cannot create the deleted key: %v", err)
		}
		if value, err := c.Get(lagging, string(key), ""); value != "new" {
			t.Errorf("got %q, want %q: %v", value, "new", err)
		}
		c.Pass(time.Minute)
		c.Restart(leader)
		c.AwaitSettled()
	})
}
