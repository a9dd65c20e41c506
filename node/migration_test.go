package node

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/retention"
)

// restartAtLevelZero restarts a node whose store then seems to be from release 0.2.0. Its migration waits for proceed.
func (c *cluster) restartAtLevelZero(name string, proceed <-chan struct{}) *Node {
	old := c.node(name)
	c.kill(name)
	identity := fmt.Appendf(nil, `{"node":%q,"storage":%d}`, name, old.id)
	c.noError(old.store.(kv.Metadata).SaveMeta(c.t.Context(), "identity", identity))
	c.prepare = func(n *Node) {
		n.legacy.List = func(ctx context.Context, ranges kv.Ranges) ([]kv.Ref, error) {
			select {
			case <-proceed:
			case <-ctx.Done():
			}
			return n.lister.RawKeys(ctx, ranges)
		}
	}
	n := c.startOver(name, old.store)
	c.await(func() bool { return n.Serves() == nil })
	return n
}

// Until the migration ends, the older release can open the store again. It would count on these tombstones.
func TestTombstonesAreKeptUntilTheMigrationEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newSimulated(t, 1)
		c.start("n1")
		c.awaitRing(1)
		key := []byte("k")
		c.put(c.node("n1"), "k", "v")
		c.mustDo(c.node("n1"), &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key}})
		proceed := make(chan struct{})
		n := c.restartAtLevelZero("n1", proceed)
		c.advance(retention.MaxGrace + time.Minute)
		isPurged := func() bool {
			c.noError(c.collectOn(n))
			_, err := n.store.Get(t.Context(), key, nil)
			return errors.Is(err, kv.ErrNotFound)
		}
		if isPurged() {
			t.Error("the tombstone was purged during the migration")
		}
		close(proceed)
		c.await(isPurged)
	})
}

func TestClientsAreRefusedDuringTheMigration(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newSimulated(t, 1)
		c.start("n1")
		c.awaitRing(1)
		n := c.restartAtLevelZero("n1", nil)
		ctx := t.Context()
		put := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("k")}}
		load := n.Load(ctx, func(Failure) {})
		defer load.Close()
		_, listErr := n.List(ctx, ListRequest{Limit: 1})
		_, countErr := n.Count(ctx)
		_, slotsErr := n.CountSlots(ctx, keyhash.SlotRange{})
		for name, err := range map[string]error{
			"Do":         n.Do(ctx, &put, nil).Err,
			"DoAll":      n.DoAll(ctx, []kv.Op{put})[0].Err,
			"Load":       load.Add(Record{Key: put.Key}),
			"List":       listErr,
			"Count":      countErr,
			"CountSlots": slotsErr,
			"Snapshot":   n.Snapshot(ctx, func(*kv.Entry) bool { return true }),
			"Flush":      n.Flush(ctx, 0),
		} {
			if !errors.Is(err, ErrNotReady) {
				t.Errorf("%s: got %v, want ErrNotReady", name, err)
			}
		}
	})
}
