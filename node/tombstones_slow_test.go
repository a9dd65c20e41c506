package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// slowListings is a store whose listings take a while once slow is set.
type slowListings struct {
	*memorykv.Store
	slow *atomic.Bool
}

func (s slowListings) Scan(ctx context.Context, p int, from []byte, visit func(*kv.Entry) bool) error {
	if s.slow.Load() {
		sleep.For(ctx, 200*time.Millisecond)
	}
	return s.Store.Scan(ctx, p, from, visit)
}

// Every partition has a write in flight, so each comparison of a batch takes over ten seconds.
func TestSlowComparisonCollectsAWholeBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newReplicated(t, 0, 2)
		c.network = simnet.New(1)
		var slow atomic.Bool
		n1 := c.startOver("n1", slowListings{newLasting(t).Store, &slow})
		n2 := c.startOver("n2", slowListings{newLasting(t).Store, &slow})
		c.awaitRing(2)
		time.Sleep(time.Second) // The first round of repair ends.
		old := kv.Version{Time: kv.Reading(c.now().Add(-2 * retention.MaxGrace).UnixMilli()), Node: 7}
		var deleted [][]byte
		for i := range 100 {
			tombstone := kv.Entry{Key: []byte(c.keyOf("n1", fmt.Sprint(i, "-"), 0)), Version: old, Deleted: true}
			inFlight := kv.Entry{Key: c.besides(string(tombstone.Key), "new"), Version: kv.Version{Time: kv.Reading(c.now().UnixMilli()), Node: 7}}
			if err := errors.Join(c.give(n1, tombstone), c.give(n2, tombstone), c.give(n1, inFlight)); err != nil {
				t.Fatal(err)
			}
			deleted = append(deleted, tombstone.Key)
		}
		slow.Store(true)
		if err := c.collectOn(n1); err != nil {
			t.Fatal(err)
		}
		for _, key := range deleted {
			if _, err := n2.store.Get(t.Context(), key, nil); !errors.Is(err, kv.ErrNotFound) {
				t.Fatalf("the tombstone of %s is left: %v", key, err)
			}
		}
	})
}
