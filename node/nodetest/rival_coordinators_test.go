package nodetest

import (
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// rivalDelay is the latency between the two replicas that do not own the key.
const rivalDelay = 10 * time.Millisecond

// withTwoCoordinators cuts a key's owner, n2, off from the next replica, so that both coordinate the key. Each forms
// its majority with the third replica.
func withTwoCoordinators(c *Cluster) (key, substitute, third string) {
	key = ownedBy(c, "n2", 1)[0]
	r := c.Node("n2").Ring()
	replicas := r.Replicas(r.Partition([]byte(key)))
	substitute = r.Members()[replicas[1]].Name
	third = r.Members()[replicas[2]].Name
	c.Network().TransitAll(Transit{})
	c.Network().Transit(substitute, third, Transit{Delay: rivalDelay})
	c.Network().Transit(third, substitute, Transit{Delay: rivalDelay})
	c.Network().RefuseDials("n2", substitute)
	c.Network().RefuseDials(substitute, "n2")
	return key, substitute, third
}

// The owner's write arrives at each step of the substitute's write in turn. The substitute cannot read the owner's log.
func TestWriteSucceedsWhenAnUnreachableCoordinatorOverwritesIt(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		key, substitute, _ := withTwoCoordinators(c)
		deletion := kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(key)}}
		for lag := rivalDelay / 2; lag < 4*rivalDelay; lag += rivalDelay {
			for _, ops := range [][]kv.Op{{setTo(key, "a")}, {deletion}, {setTo(key, "a"), setTo(key, "b")}} {
				var rival sync.WaitGroup
				rival.Go(func() {
					c.Pass(lag)
					if err := c.Put("n2", key, "rival", ""); err != nil {
						t.Errorf("the rival after %v: %v", lag, err)
					}
				})
				for i, reply := range c.DoAll(t.Context(), substitute, ops) {
					if reply.Err != nil {
						t.Errorf("%s %d of %d, with a rival after %v: %v", ops[i].Verb, i+1, len(ops), lag, reply.Err)
					}
				}
				rival.Wait()
			}
		}
	})
}

// The owner's clock is ahead, so a later write that does not read the key gets a lower version.
func TestWriteBelowAnAcknowledgedOneIsNotReportedAsApplied(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		key, substitute, _ := withTwoCoordinators(c)
		c.Clock("n2").Jump(100 * time.Millisecond)
		if err := c.Put("n2", key, "earlier", ""); err != nil {
			t.Fatal(err)
		}
		later := setTo(key, "later")
		opkind.MakeBlind(&later)
		reply := c.Do(t.Context(), substitute, &later)
		got, err := c.Get(substitute, key, "")
		if err != nil {
			t.Fatal(err)
		}
		if reply.Err == nil && got != "later" {
			t.Errorf("read %q after the later write had succeeded", got)
		}
	})
}
