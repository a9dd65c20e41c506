package nodetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// smallStores have room for about 4,000 keys of writeSessions. The store grows by a slab per partition
// at a time. As in a default store of 32 MiB, that is an eighth, which the throttle leaves free.
func smallStores() Options { return Options{Partitions: 4, MaxMemory: 1 << 20} }

// writeSessions writes new keys that expire at once, at up to 1,000 a second.
func writeSessions(c *Cluster, count int) error {
	for range count / 20 {
		ops := make([]kv.Op, 20)
		for i := range ops {
			ops[i] = kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Appendf(nil, "%0200d", rand.Int64()), Expires: time.Now().UnixMilli() + 100}}
		}
		for _, reply := range c.DoAll(c.t.Context(), "n1", ops) {
			if reply.Err != nil {
				return reply.Err
			}
		}
		time.Sleep(20 * time.Millisecond)
	}
	return nil
}

func setAndDelete(t *testing.T, c *Cluster, key string) {
	t.Helper()
	must(t, errors.Join(c.Put("n2", key, "v", ""), c.Delete("n2", key, "")))
}

func wantStored(t *testing.T, c *Cluster, key string, want bool) {
	t.Helper()
	for _, name := range c.Live() {
		if _, err := c.Store(name).Get(t.Context(), []byte(key), nil); (err == nil) != want {
			t.Errorf("%s holds an entry of %q: %t, want %t", name, key, err == nil, want)
		}
	}
}

func TestChurnDoesNotFillTheStore(t *testing.T) {
	t.Parallel()
	for _, shape := range []struct{ nodes, replicas int }{{1, 1}, {3, 1}, {3, 3}} {
		t.Run(fmt.Sprint(shape), func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				opts := smallStores()
				opts.Nodes, opts.Replicas = three[:shape.nodes], shape.replicas
				must(t, writeSessions(New(t, opts), 24_000))
			})
		})
	}
}

func TestBusyPartitionIsCollected(t *testing.T) {
	t.Parallel()
	opts := Options{Partitions: 1, Grace: time.Second, Transit: &Transit{Delay: 20 * time.Millisecond}}
	scenario(t, opts, func(t *testing.T, c *Cluster) {
		load := c.Load(LoadOptions{Writers: 16})
		setAndDelete(t, c, "k")
		c.Pass(5 * time.Second)
		wantStored(t, c, "k", false)
		stopLoad(t, load)
	})
}

func TestExportHoldsTombstonesWhileThereIsRoom(t *testing.T) {
	t.Parallel()
	scenario(t, smallStores(), func(t *testing.T, c *Cluster) {
		changes := func(since time.Time) (node.Page, error) {
			return c.Node("n3").List(t.Context(), node.ListRequest{Limit: 10, Since: since.Add(-10 * time.Minute).UnixMilli(), Previous: since.UnixMilli()})
		}
		began := time.Now()
		setAndDelete(t, c, "before")
		c.Pass(45 * time.Second)
		wantStored(t, c, "before", false)
		if _, err := changes(began); !errors.Is(err, node.ErrSince) {
			t.Errorf("changes that include a purged tombstone: %v", err)
		}
		began = time.Now()
		_, err := c.Node("n1").List(t.Context(), node.ListRequest{Limit: 10, Retain: true})
		must(t, err)
		setAndDelete(t, c, "after")
		c.Pass(2 * time.Second)
		faults["kill all"](c, rand.New(rand.NewPCG(c.Seed(), 0)))
		c.Pass(2 * time.Minute)
		if page, err := changes(began); err != nil || len(page.Entries) != 1 || !page.Entries[0].Deleted {
			t.Errorf("changes since the export: %+v, %v", page, err)
		}
		must(t, writeSessions(c, 12_000))
		if _, err := changes(began); !errors.Is(err, node.ErrSince) {
			t.Errorf("changes after the stores ran short of space: %v", err)
		}
	})
}

func TestWatchOfMissingKeyAcrossPurges(t *testing.T) {
	t.Parallel()
	for _, queued := range [][]string{{"SET", "k", "mine"}, {"ECHO", "x"}} { // checked by a condition, and by an executor
		txnScenario(t, smallStores(), func(t *testing.T, cluster *txnCluster) {
			c := cluster.Cluster
			commits := func(meanwhile func()) bool {
				conn := cluster.dial("n3")
				defer conn.close()
				conn.pipeline([]string{"WATCH", "k"})
				meanwhile()
				wantStored(t, c, "k", false)
				reply := conn.pipeline([]string{"MULTI"}, queued, []string{"EXEC"})[2]
				if failed(reply) {
					t.Errorf("%s: %s", queued, reply)
				}
				return strings.HasPrefix(reply, "[")
			}
			if commits(func() { setAndDelete(t, c, "k"); must(t, writeSessions(c, 12_000)) }) {
				t.Errorf("%s: a purge hid a SET and a DEL", queued)
			}
			if queued[0] != "SET" {
				return // At an executor, a purge alone can abort the transaction, which is safe.
			}
			c.Pass(30 * time.Second)
			setAndDelete(t, c, "k")
			c.Pass(3 * time.Second)
			if !commits(func() { must(t, writeSessions(c, 40)); c.Pass(time.Minute) }) {
				t.Errorf("%s: a purge alone aborted the transaction", queued)
			}
		})
	}
}

func TestDeletedStaysDeletedHistories(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"pause", "partition", "one way", "kill", "join and leave", "join without one"} {
		for round := range rounds(t, 1) {
			t.Run(fmt.Sprint(name, round), func(t *testing.T) {
				t.Parallel()
				opts := Options{Partitions: 8, Timeout: 2 * time.Second, RepairEvery: 5 * time.Second, Grace: 300 * time.Millisecond, OutageGrace: time.Second}
				scenario(t, opts, func(t *testing.T, c *Cluster) {
					dice, load := rand.New(rand.NewPCG(c.Seed(), 7)), c.Load(LoadOptions{Deletes: 0.45, Every: 50 * time.Millisecond})
					for range 2 {
						c.Pass(2 * time.Second)
						faults[name](c, dice)
						c.AwaitSettled()
					}
					c.Pass(5 * time.Second)
					if c.Node("n1").Upkeep().Purged == 0 {
						t.Error("nothing was purged under load")
					}
					stopLoad(t, load)
					verify(t, c)
				})
			})
		}
	}
}
