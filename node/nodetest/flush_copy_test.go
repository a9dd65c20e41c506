package nodetest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// purgedFrom returns an error if a node's store has an entry for any of the keys.
func purgedFrom(c *Cluster, name string, keys map[string]string) error {
	left := slices.DeleteFunc(c.entries(name), func(e kv.Entry) bool { return keys[string(e.Key)] == "" })
	if len(left) > 0 {
		return fmt.Errorf("%s still stores %d flushed keys, such as %q", name, len(left), left[0].Key)
	}
	return nil
}

// n1 admits entries before a flush, and its slow store takes them afterwards.
func TestFlushPurgesEntriesThatAreBeingCopied(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	for name, startCopy := range map[string]func(*testing.T, *Cluster){
		"refill": func(_ *testing.T, c *Cluster) { c.damage("n1", partitionOfKey("k1"), nil)() },
		"recovery": func(t *testing.T, c *Cluster) {
			c.damage("n1", partitionOfKey("k1"), func(*kv.Entry) bool { return true })()
			c.damage("n2", partitionOfKey("k1"), nil)()
			c.Pass(5 * time.Second)
			go c.Node("n3").Recover(t.Context(), false)
		},
		"read repair": func(t *testing.T, c *Cluster) {
			e, err := c.Store("n1").Get(t.Context(), []byte("k1"), nil)
			must(t, err)
			c.purge("n1", []kv.Entry{e})
			go c.Get("n2", "k1", "all")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t, withDamage, func(t *testing.T, c *Cluster) {
				keys := fillPartitions(t, c)
				slow := &c.life("n1").store.applyTime
				slow.Store(int64(6 * time.Second))
				startCopy(t, c)
				c.Pass(4 * time.Second)
				slow.Store(0)
				must(t, c.Node("n3").Flush(t.Context(), 0))
				c.Partition([]string{"n1"}, []string{"n2", "n3"}) // A damaged partition stays closed.
				c.Pass(7 * time.Second)
				must(t, purgedFrom(c, "n1", keys))
				c.Heal()
				c.AwaitSettled()
				awaitRepaired(c, three...)
				c.Converge()
				wantKeys(t, c, 0, 0)
			})
		})
	}
}

// Release 0.6.0 could leave such an entry. So can a store's server that performs a write after it has timed out.
func TestRepairPurgesAFlushedEntryThatWasLeftBehind(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Partitions: 16}, func(t *testing.T, c *Cluster) {
		keys := fillPartitions(t, c)
		left, err := c.Store("n1").Get(t.Context(), []byte("k1"), nil)
		must(t, err)
		must(t, c.Node("n1").Flush(t.Context(), 0))
		c.Pass(time.Second)
		c.Kill("n1")
		must(t, c.Store("n1").Apply(t.Context(), []kv.Entry{left}, nil))
		c.Restart("n1")
		c.Await("the purge", func() error { return purgedFrom(c, "n1", keys) })
	})
}
