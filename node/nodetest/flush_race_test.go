package nodetest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func TestWritesSeeNoErrorDuringFlushes(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Functions: counting}, func(t *testing.T, c *Cluster) {
		all := c.newClients(nil, time.Millisecond)
		defer all.stop()
		for id := range 9 {
			all.start(all.dice(id), func(ctx context.Context) {
				op := increment(fmt.Sprint("counter", id%4))
				if id%2 == 1 {
					op = setTo(fmt.Sprint("register", id%4), "v")
				}
				if err := c.Do(ctx, three[id%3], &op).Err; err != nil {
					t.Errorf("%s: %v", op.Verb, err)
				}
			})
		}
		for i := range 60 {
			c.Pass(time.Duration(i%10) * time.Millisecond)
			must(t, c.Node(three[i%3]).Flush(t.Context(), 0))
		}
	})
}

func TestSlowFlushCarriesNothingAcross(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Functions: counting}, func(t *testing.T, c *Cluster) {
		key := ownedBy(c, "n2", 1)[0]
		must(t, c.Put("n2", key, "100", "all"))
		c.Network().TransitAll(Transit{Delay: 10 * time.Millisecond})
		flushed := make(chan error, 1)
		_, err := c.Node("n1").Count(t.Context()) // opens the connections
		must(t, err)
		go func() { flushed <- c.Node("n1").Flush(t.Context(), 0) }()
		c.Pass(15 * time.Millisecond) // the replicas have paused
		for _, name := range three[1:] {
			c.Network().Cut("n1", name, Stall)
		}
		c.Pass(2050 * time.Millisecond)
		op := increment(key)
		if r := c.Do(t.Context(), "n2", &op); string(r.Entry.Value) != "101" {
			t.Errorf("increment after the pause: %q, %v", r.Entry.Value, r.Err)
		}
		c.Heal()
		must(t, <-flushed)
		wantKeys(t, c, 0, 0)
	})
}

func TestVersionsDoNotRunAheadOfTheClock(t *testing.T) {
	t.Parallel()
	for _, keys := range [][]string{{"k"}, {"k", "batched"}} {
		Bubble(t, func(t *testing.T) {
			c := New(t, Options{Nodes: []string{"n1"}})
			ahead := kv.Version{Time: kv.Reading(time.Now().UnixMilli() + 100), Node: 1}
			must(t, c.Store("n1").Apply(t.Context(), []kv.Entry{{Key: []byte("k"), Version: ahead}}, make([]kv.Applied, 1)))
			for range 100 {
				var ops []kv.Op
				for _, key := range keys {
					ops = append(ops, setTo(key, "v"))
				}
				must(t, c.DoAll(t.Context(), "n1", ops)[0].Err)
			}
			must(t, c.Node("n1").Flush(t.Context(), 0))
		})
	}
}
