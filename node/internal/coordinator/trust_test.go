package coordinator_test

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/coordinator"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// During a join, an owner skips the quorum read unless another node may have coordinated the key.
func TestOwnerTrustsItsCopyDuringAJoin(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	before := c.grow(3).node("n1").state().Ring
	after := c.grow(4).node("n1").state().Ring
	syncing := &topology.State{Ring: after, Read: before, Live: []*ring.Ring{before, after}}
	done := &topology.State{Ring: after, Read: after, Live: syncing.Live}
	var own coordinator.OwnCopy // It lacks the distrust that follows a start.
	for _, n := range c.running() {
		id := n.Self.ID
		for p := range partitions {
			owns := func(r *ring.Ring) bool { return r.Members()[r.Replicas(p)[0]].Storage == id }
			stays := owns(before) && owns(after)
			want := [...]bool{owns(before), stays, stays, stays}
			got := [...]bool{
				coordinator.Trusted(&own, syncing, id, p, kv.Put), coordinator.Trusted(&own, syncing, id, p, kv.Delete),
				coordinator.Trusted(&own, done, id, p, kv.Put), coordinator.Trusted(&own, done, id, p, kv.Delete),
			}
			if got != want {
				t.Errorf("%s, partition %d: trusted for put and delete, in sync and when done: %v, want %v", n.Name(), p, got, want)
			}
		}
	}
}

func TestOnlyMembersThatComeOrGoCauseDistrust(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3).grow(3)
	n := c.node("n1")
	end := n.OwnCopy.DistrustEnd()
	for _, name := range []string{"x1", "x2"} { // Once it knows x2, it has finished with x1.
		down := &testNode{cluster: c, meta: membership.NodeMeta{Peer: "127.0.0.1:0"}} // It is never admitted.
		c.change(func() { c.nodes[name] = down })
		c.await(func() bool {
			_, err := n.Self.Peers.Client(name)
			return strings.Contains(err.Error(), "is down")
		})
	}
	if n.OwnCopy.DistrustEnd() != end {
		t.Error("a node outside the ring caused distrust")
	}
	c.kill("n2")
	c.await(func() bool { return n.OwnCopy.DistrustEnd() != end })
}
