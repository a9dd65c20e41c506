package nodetest

import (
	"fmt"
	"testing"
	"time"
)

// A write that a quorum has acknowledged may still wait for the third replica when that loses the partition.
func TestFormerReplicaKeepsNoLateWrite(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: three, Partitions: 8})
		c.life("n3").store.applyTime.Store(int64(400 * time.Millisecond))
		load := c.Load(LoadOptions{Nodes: three[:2], Writers: 4, Readers: 1, Every: 40 * time.Millisecond})
		for _, name := range []string{"n4", "n5", "n6"} {
			c.Join(name)
		}
		stopLoad(t, load)
		c.Await("n3 to delete the partitions that it has lost", func() error {
			r := c.Node("n3").Ring()
			for _, e := range c.entries("n3") {
				if p := r.Partition(e.Key); !r.Holds(p, r.Index("n3")) {
					return fmt.Errorf("it has %q of partition %d", e.Key, p)
				}
			}
			return nil
		})
	})
}
