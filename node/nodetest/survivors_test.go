package nodetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// Half of the replicas are lost, so conditional writes fail and leave promises on the new
// replicas. These must not block the sync, although the old ring has no majority to end them.
func TestPromisesDoNotBlockARemoval(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		replicas int
		lost     []string
		replace  bool
	}{
		"one of two":          {2, []string{"n4"}, false},
		"one of two replaced": {2, []string{"n4"}, true},
		"two of four":         {4, []string{"n5", "n6"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				o := newOperator(t, c.replicas+2, Options{Replicas: c.replicas, Partitions: 16, TransferRate: 2 << 10})
				o.write("kept", 32)
				o.write("deleted", 8)
				for i := range 8 {
					must(t, o.c.Delete("n1", fmt.Sprint("deleted", i), ""))
				}
				for _, name := range c.lost {
					o.kill(name, true)
				}
				o.pass(3 * time.Second)
				for _, name := range c.lost {
					if c.replace {
						must(t, o.run("n1", []string{"serve", "--replace", name}))
					} else {
						must(t, o.run("n1", []string{"forget", name}))
					}
				}
				moving(t, o.c.Cluster)
				// The attempts continue, so the promises never become overdue.
				for end := time.Now().Add(time.Minute); len(o.unwell()) > 0; o.pass(200 * time.Millisecond) {
					if time.Now().After(end) {
						t.Fatalf("the rebalance is stuck: %+v", o.status("n1").Change)
					}
					contend(o, "kept", 32)
				}
				for i := range 8 {
					key := fmt.Sprint("deleted", i)
					gone(t, o.c.Cluster, key)
					o.c.Ledger().note(key, "", Unknown)
				}
				must(t, o.c.CheckSet())
			})
		})
	}
}

// contend has two nodes prepare the same keys at once. If both fail, a promise remains.
func contend(o *operator, prefix string, count int) {
	done := make(chan struct{})
	for _, name := range []string{"n1", "n2"} {
		go func() {
			ops := make([]kv.Op, count)
			for i := range ops {
				ops[i] = kv.Op{Verb: kv.Barrier, Entry: kv.Entry{Key: fmt.Append(nil, prefix, i)}}
			}
			o.c.DoAll(o.t.Context(), name, ops)
			done <- struct{}{}
		}()
	}
	<-done
	<-done
}
