package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

// Where one who was to be asked is down, the one who was spared does instead.
func TestListWithoutAReplica(t *testing.T) {
	t.Parallel()
	for _, down := range []string{"n1", "n2", "n3"} {
		c := newReplicated(t, 3, 3)
		for i := range 30 {
			c.put(c.node("n1"), fmt.Sprintf("key-%d", i), "v")
		}
		c.kill(down)
		for _, name := range []string{"n1", "n2", "n3"} {
			if name == down {
				continue
			}
			if listed := c.listAll(name, ""); len(listed) != 30 {
				t.Errorf("without %s, %s lists %d keys of 30", down, name, len(listed))
			}
		}
	}
}

// mute is a store that does not say what it holds while it is silent.
type mute struct {
	*memorykv.Store
	silent atomic.Bool
}

func (m *mute) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	if m.silent.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	return m.Store.Scan(ctx, partition, from, visit)
}

func (m *mute) Get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	if m.silent.Load() {
		<-ctx.Done()
		return kv.Entry{}, ctx.Err()
	}
	return m.Store.Get(ctx, key, dst)
}

// One who does not answer is not waited for.
func TestListPastASilentReplica(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 2, 3)
	store := &mute{Store: newLasting(t).Store}
	c.startOver("n3", store)
	c.awaitRing(3)
	for i := range 30 {
		c.put(c.node("n1"), fmt.Sprintf("key-%d", i), "v")
	}
	store.silent.Store(true)
	for _, name := range []string{"n1", "n2"} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		page, err := c.node(name).List(ctx, ListRequest{Limit: 100})
		if err != nil || len(page.Entries) != 30 || !page.Complete || ctx.Err() != nil {
			t.Errorf("%s lists %d keys, %v, having waited: %v", name, len(page.Entries), err, ctx.Err())
		}
		cancel()
	}
}
