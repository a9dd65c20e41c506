package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// hangValues blocks the reads of values from a node's store. It still takes writes, and has all versions in its cache.
func (c *Cluster) hangValues(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hangs[name] = &hang{over: make(chan struct{}), reads: true, onlyValues: true}
}

// writeLargeValues keeps writing large values of some keys through a node, until stop is called.
func (c *Cluster) writeLargeValues(through string, keys []string) (stop func()) {
	stopped := make(chan struct{})
	var writing sync.WaitGroup
	writing.Go(func() {
		for {
			for _, key := range keys {
				_ = c.Put(through, key, strings.Repeat("x", 70_000), "") // Only the transfer matters.
			}
			select {
			case <-stopped:
				return
			case <-time.After(400 * time.Millisecond):
			}
		}
	})
	return func() {
		close(stopped)
		writing.Wait()
	}
}

func TestDiskThatHangsForReadsCostsOneShortWait(t *testing.T) {
	t.Parallel()
	const hung = "n2"
	for _, test := range []struct {
		nodes   []string
		through string
		keys    int
	}{{five, "n1", 20}, {five, hung, 20}, {three, "n1", 20}, {three, hung, 20}, {three, hung, 1}} {
		t.Run(fmt.Sprintf("%d keys through %s of %d", test.keys, test.through, len(test.nodes)), func(t *testing.T) {
			t.Parallel()
			txnScenario(t, Options{Nodes: test.nodes}, func(t *testing.T, c *txnCluster) {
				var gets []kv.Op
				for i := range test.keys {
					key := fmt.Sprint("k", i)
					must(t, c.Put("n1", key, "v", "all"))
					gets = append(gets, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}})
				}
				c.hangValues(hung)
				defer c.writeLargeValues(test.through, []string{"a", "b", "c", "d"})()
				defer c.Unhang(hung)
				var took []time.Duration
				for range 5 {
					began := time.Now()
					for _, reply := range c.DoAll(t.Context(), test.through, gets) {
						if reply.Err != nil || string(reply.Entry.Value) != "v" {
							t.Fatalf("a read returns %q, %v", reply.Entry.Value, reply.Err)
						}
					}
					took = append(took, time.Since(began))
					c.Pass(250 * time.Millisecond)
				}
				slices.Sort(took)
				if took[4] > 1500*time.Millisecond || took[3] > 200*time.Millisecond {
					t.Errorf("the reads took %v, want at most one wait of about a second", took)
				}
			})
		})
	}
}
