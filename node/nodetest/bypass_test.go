package nodetest

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// awaitBypass waits until n4 has its copies, and its status says that the change waits only for n3.
func awaitBypass(t *testing.T, c *Cluster) {
	t.Helper()
	c.Pass(10 * time.Second) // it says the same before copying begins
	c.Await("n4 to have its copies", func() error {
		st, err := c.Node("n4").Status(t.Context())
		if err == nil && (st.Change == nil || !slices.Equal(st.Change.WaitingFor, []string{"n3"})) {
			err = fmt.Errorf("the change is %+v", st.Change)
		}
		return err
	})
}

// A node joins while a member is down. Its copies count: they are all that is left in the end.
func TestJoinWhileAMemberIsDown(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Detect: 300 * time.Millisecond}, func(t *testing.T, c *Cluster) {
		const keys = 40
		for i := range keys {
			must(t, c.Put("n1", fmt.Sprint(i), "v", ""))
		}
		c.Kill("n3")
		n4 := c.Start("n4")
		awaitBypass(t, c)
		if n4.Ready() == nil {
			t.Error("n4 is ready, though no key would be served without n1")
		}
		next := n4.NextRing()
		c.Kill("n1")
		c.Kill("n2")
		c.Await("n4 to go on alone", func() error { return c.Forget(t.Context(), "n4", "n1", true) })
		for i := range keys {
			key := fmt.Sprint(i)
			if got, err := c.Get("n4", key, ""); next.Holds(next.Partition([]byte(key)), next.Index("n4")) && got != "v" {
				t.Errorf("%s is %q, %v", key, got, err)
			}
		}
	})
}

// A member is only cut off, and writes under the old ring. That reaches one replica after the copies
// were made. It must not be acknowledged without a majority of the new ring.
func TestBypassedMemberIsFenced(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Detect: 300 * time.Millisecond}, func(t *testing.T, c *Cluster) {
		c.Partition([]string{"n3"}, []string{"n1", "n2", "n4"})
		n4 := c.Start("n4")
		awaitBypass(t, c)
		old, next := n4.Ring(), n4.NextRing()
		c.Network().Transit("n1", "n3", Transit{Delay: 300 * time.Millisecond}) // n3 learns the ring late
		c.Network().Cut("n3", "n1", Open)
		c.Network().Cut("n1", "n3", Open)
		lacks := func(name string, key []byte) bool {
			_, err := c.Store(name).Get(t.Context(), key, nil)
			return err != nil
		}
		var writing sync.WaitGroup
		for i := range 300 {
			key := fmt.Append(nil, "late", i)
			if old.Owner(key) != old.Index("n3") || next.Holds(next.Partition(key), next.Index("n1")) {
				continue
			}
			writing.Go(func() {
				op := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, Value: key}, Blind: true} // it reads nothing first
				if c.Do(t.Context(), "n3", &op).Err == nil && lacks("n2", key) && lacks("n4", key) {
					t.Errorf("%s is acknowledged, and two of its new replicas lack it", key)
				}
			})
			c.Pass(20 * time.Millisecond)
		}
		writing.Wait()
	})
}
