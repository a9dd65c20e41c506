package node

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// During a join, an owner skips the quorum read unless another node may have coordinated the key.
func TestOwnerTrustsItsCopyDuringAJoin(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	before := c.node("n1").keeper.State().Ring
	c.start("n4")
	c.awaitRing(4)
	after := c.node("n1").keeper.State().Ring
	syncing := &topology.State{Ring: after, Read: before, Live: []*ring.Ring{before, after}}
	done := &topology.State{Ring: after, Read: after, Live: syncing.Live}
	for _, each := range c.nodes() {
		n := &Node{id: each.id, ownCopy: ownCopy{id: each.id}} // without the doubt that follows a start
		for p := range testPartitions {
			owns := func(r *ring.Ring) bool { return r.Members()[r.Replicas(p)[0]].Storage == n.id }
			stays := owns(before) && owns(after)
			want := [...]bool{owns(before), stays, stays, stays}
			got := [...]bool{
				n.ownCopy.trusted(syncing, p, kv.Put), n.ownCopy.trusted(syncing, p, kv.Delete),
				n.ownCopy.trusted(done, p, kv.Put), n.ownCopy.trusted(done, p, kv.Delete),
			}
			if got != want {
				t.Errorf("%s, partition %d: trusted for put and delete, in sync and when done: %v, want %v", each.Name(), p, got, want)
			}
		}
	}
}

func TestOnlyMembersThatComeOrGoCauseDoubt(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	n := c.node("n1")
	doubts := n.ownCopy.until.Load()
	for _, name := range []string{"x1", "x2"} { // once it knows x2, it has finished with x1
		c.mu.Lock()
		c.spots[name] = &spot{c: c, facts: membership.NodeMeta{Peer: "127.0.0.1:0"}} // down, so it is not admitted
		c.mu.Unlock()
		c.changed()
		c.await(func() bool {
			_, err := n.peers.Client(name)
			return strings.Contains(err.Error(), "is down")
		})
	}
	if n.ownCopy.until.Load() != doubts {
		t.Error("a node outside the ring caused doubt")
	}
	c.kill("n2")
	c.await(func() bool { return n.ownCopy.until.Load() != doubts })
}
