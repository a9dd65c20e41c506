package node

import (
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

// Who joins tells how much it has fetched, and the others add it up.
func TestBytesOfAChange(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 2, 3)
	for i := range 200 {
		c.put(c.node("n1"), fmt.Sprintf("key%d", i), "0123456789")
	}
	c.start("n3")
	c.awaitRing(3)
	joined, holder := c.node("n3").monitor.Own(), c.node("n1").monitor.Own()
	if version := c.node("n3").keeper.State().Version(); joined.To != version || joined.Coming != 0 {
		t.Errorf("%+v, after a change to %d", joined, version)
	}
	if joined.Moved < joined.Bytes || joined.Bytes != holder.Bytes || holder.Moved > 0 {
		t.Errorf("n3 has fetched %d bytes and holds %d, n1 has fetched %d and holds %d",
			joined.Moved, joined.Bytes, holder.Moved, holder.Bytes)
	}
}

// A node counts what clients ask it for, whoever coordinates that, and not what other nodes ask.
func TestWorkIsCounted(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 2, 2)
	for i := range 20 {
		c.put(c.node("n1"), fmt.Sprintf("key%d", i), "v")
	}
	asked, other := c.node("n1").monitor.Own(), c.node("n2").monitor.Own()
	if asked.Requests < 20 || asked.Micros == 0 || other.Requests > 0 {
		t.Errorf("n1 has %+v, n2 %+v", asked.Work, other.Work)
	}
}

// Progress ends at 100 %, and never goes back or beyond.
func TestProgressOfAChange(t *testing.T) {
	t.Parallel()
	older, newer := ringtest.New(t, 1, 1, 2, 3), ringtest.New(t, 2, 1, 2, 3, 4)
	s := &topology.State{Ring: newer, Read: older, Live: []*ring.Ring{older, newer}}
	brings := int64(newer.Held(3))
	all := float64(brings)
	var last health.Progress
	for i, step := range []struct {
		joiner health.Stats
		silent bool
		done   float64
	}{
		{joiner: health.Stats{To: 1}}, // of another change
		{joiner: health.Stats{To: 2, Coming: brings}},
		{joiner: health.Stats{To: 2, Coming: brings, Moved: 300}, done: 3},
		{joiner: health.Stats{To: 2, Coming: brings - 5, Moved: 400}, done: 5},
		{silent: true, done: 5},
		{joiner: health.Stats{To: 2, Coming: brings - 3}, done: 5},
		{joiner: health.Stats{To: 2, Coming: 1, Moved: 1e6}, done: 0.99 * all},
		{joiner: health.Stats{To: 2, Moved: 1e6}, done: all},
	} {
		held := map[string]health.Stats{"s4": step.joiner}
		if step.silent {
			clear(held)
		}
		last = last.Later(health.ProgressOf(s, held, 100))
		if last.Done != step.done || last.Todo != all {
			t.Errorf("step %d: %+v, want %v of %v", i, last, step.done, all)
		}
	}
}

// While a node has yet to give another what that has missed, the cluster is not
// settled.
func TestHintsAreNotSettled(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 2, 3)
	store := &mute{Store: newLasting(t).Store}
	n := c.startOver("n3", store)
	c.awaitRing(3)
	settled := func() bool {
		st, err := c.node("n1").Status(t.Context())
		return err == nil && st.Settled
	}
	c.await(settled)
	store.silent.Store(true) // so that it cannot give it
	n.upkeep.Hint(&ring.Member{Storage: c.node("n1").id}, 0, &kv.Entry{Key: []byte("k"), Version: kv.Version{Time: 1}})
	c.await(func() bool { return !settled() })
}
