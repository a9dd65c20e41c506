package node

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// A mark declares that a key which its replica lacks has no older value. Here three of five replicas have a value that
// is too recent for the repair before the comparison, and may have replaced an older one. They list slowly, so n1
// compares itself with n2 while neither has the key.
func TestAllOfFiveMarkedReplicasHaveTheValueOfAMajority(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newReplicated(t, 0, 5)
		c.network = simnet.New(1)
		leader := c.start("n1")
		c.start("n2")
		var slow atomic.Bool
		var majority []*Node
		for _, name := range []string{"n3", "n4", "n5"} {
			majority = append(majority, c.startOver(name, slowListings{newLasting(t).Store, &slow}))
		}
		c.awaitRing(5)
		time.Sleep(time.Second) // The first round of repair ends.
		giveAll := func(nodes []*Node, e kv.Entry, age time.Duration) {
			e.Version = kv.Version{Time: kv.Reading(c.now().Add(-age).UnixMilli()), Node: 7}
			for _, n := range nodes {
				if err := c.give(n, e); err != nil {
					t.Fatal(err)
				}
			}
		}
		deleted := c.keyOf("n1", "deleted", 0)
		live := c.besides(deleted, "live")
		giveAll(c.nodes(), kv.Entry{Key: []byte(deleted), Deleted: true}, 2*retention.MaxGrace)
		giveAll(majority, kv.Entry{Key: live, Value: []byte("v")}, 0)
		slow.Store(true)

		if err := c.collectOn(leader); err != nil {
			t.Fatal(err)
		}

		for _, n := range c.nodes() {
			if n.replica.Mark(n.Ring().Partition(live)) == 0 {
				t.Errorf("%s has no mark, want one on every replica", n.Name())
			}
			if got, err := n.store.Get(t.Context(), live, nil); err != nil || string(got.Value) != "v" {
				t.Errorf("on %s, Get = %q, %v; want the value that a majority has stored", n.Name(), got.Value, err)
			}
		}
	})
}
