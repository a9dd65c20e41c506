package node

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// stuck is a store that does not say what it holds until it is let go.
type stuck struct {
	*memorykv.Store
	free chan struct{}
}

func (s *stuck) Stats(now int64) kv.Stats {
	<-s.free
	return s.Store.Stats(now)
}

// A node whose own store hangs still tells of the others.
func TestStatusWhileTheOwnStoreHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testStatusWhileTheOwnStoreHangs)
}

func testStatusWhileTheOwnStoreHangs(t *testing.T) {
	c := newCluster(t, 0)
	c.network = simnet.New(1)
	c.start("n1")
	c.awaitRing(1)
	store := &stuck{newLasting(t).Store, make(chan struct{})}
	defer close(store.free)
	n := c.startOver("n2", store)
	c.awaitRing(2)
	for i := range 20 {
		c.put(n, c.keyOf("n1", "k", i), "v")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	st, err := n.Status(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range st.Members {
		if m.Name == "n1" && m.Keys != 20 {
			t.Errorf("n1 holds %d keys by the status, want 20", m.Keys)
		}
	}
}
