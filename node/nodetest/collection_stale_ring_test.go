package nodetest

import (
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// A joining node stores a value, and misses its deletion by a node that has not adopted the new ring yet.
// If that node then purged the tombstone without marks, nothing would outrank the value.
func TestCollectionUnderAnOldRingKeepsKeysDeleted(t *testing.T) {
	t.Parallel()
	opts := smallStores()
	opts.Partitions = 64
	opts.Replicas = 4 // The joining node gets every partition.
	opts.Grace = 200 * time.Millisecond
	opts.Eviction = map[string]string{"": "volatile-lru"} // Such stores are collected without marks.
	scenario(t, opts, func(t *testing.T, c *Cluster) {
		const lagging, joining = "n3", "n4"
		c.Pass(5 * time.Second)
		old := c.Node(lagging).Ring()
		key := []byte("key")
		for old.Replicas(old.Partition(key))[0] != old.Index(lagging) { // The first replica leads the pass.
			key = append(key, '+')
		}
		saveDelay := &c.life(lagging).store.saveDelay
		saveDelay.Store(int64(20 * time.Second))
		c.Start(joining)
		moving(t, c)
		c.Pass(20 * time.Millisecond)
		saveDelay.Store(0) // Only the save in progress stays slow.

		must(t, c.Do(t.Context(), "n1", &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, Value: []byte("v")}, Blind: true}).Err)
		c.Pass(100 * time.Millisecond)
		must(t, c.Do(t.Context(), lagging, &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key}, Blind: true}).Err)
		c.Pass(5 * time.Second)
		if c.Node(lagging).Ring().Version() != old.Version() {
			t.Fatalf("%s has adopted the new ring too early", lagging)
		}
		if e, err := c.Store(joining).Get(t.Context(), key, nil); err != nil || e.Deleted {
			t.Fatalf("%s holds %+v, want the deleted value: %v", joining, e, err)
		}

		c.AwaitSettled()
		awaitNoTombstones(c)
		for _, name := range c.Live() {
			if value, err := c.Get(name, string(key), "all"); !errors.Is(err, kv.ErrNotFound) {
				t.Errorf("%s reads the deleted key as %q: %v", name, value, err)
			}
		}
	})
}
