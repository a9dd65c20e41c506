package nodetest

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// fill stores count keys in a database through n1.
func fill(t *testing.T, c *Cluster, db namespace.ID, prefix string, count int) {
	t.Helper()
	ops := make([]kv.Op, count)
	for i := range ops {
		ops[i] = kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: db.Key(fmt.Append(nil, prefix, i)), Value: []byte("v")}}
	}
	for _, r := range c.DoAll(t.Context(), "n1", ops) {
		must(t, r.Err)
	}
}

// wantKeys checks the size of a database by counting and by listing, through every node.
func wantKeys(t *testing.T, c *Cluster, db, want int) {
	t.Helper()
	for _, name := range c.Live() {
		counts, err := c.Node(name).Count(t.Context())
		must(t, err)
		if listed := listAll(t, c, name, node.ListRequest{DB: db, Limit: 1000}); len(listed) != want || counts[db].Keys != int64(want) {
			t.Fatalf("%s lists %d and counts %d keys in database %d, want %d", name, len(listed), counts[db].Keys, db, want)
		}
	}
}

func TestFlushOutvotesAReplicaThatMissedIt(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: three})
		fill(t, c, 0, "old", 50)
		fill(t, c, 1, "kept", 7)
		c.Converge()
		c.Partition([]string{"n1", "n2"}, []string{"n3"})
		must(t, c.Node("n1").Flush(t.Context(), 0))
		c.Kill("n1")
		c.Heal()
		wantKeys(t, c, 0, 0)
		for i := range 25 {
			if value, err := c.Get("n3", fmt.Sprint("old", i), ""); !errors.Is(err, kv.ErrNotFound) {
				t.Fatalf("read a flushed key: %q, %v", value, err)
			}
			create := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Append(nil, "old", 25+i)}, If: &kv.Condition{NoneMatchAny: true}}
			must(t, c.Do(t.Context(), "n3", &create).Err)
		}
		c.Restart("n1")
		c.AwaitSettled()
		c.Converge()
		wantKeys(t, c, 0, 25)
		wantKeys(t, c, 1, 7)
		if left := c.Store("n3").Stats(0).Entries; left != 32 {
			t.Errorf("n3 stores %d entries, want 32", left)
		}
	})
}

func TestFlushSurvivesRestartsAndReplacements(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: three})
		fill(t, c, 0, "old", 50)
		fill(t, c, 9, "old", 50)
		fill(t, c, namespace.Internal, "script", 1)
		since := time.Now().UnixMilli()
		c.Converge()
		c.Kill("n3")
		must(t, c.Node("n2").Flush(t.Context(), node.AllDatabases))
		c.Kill("n1")
		c.Kill("n2")
		for _, name := range three {
			c.Restart(name)
		}
		c.AwaitSettled()
		c.Join("n4")
		c.AwaitSettled()
		c.Converge()
		wantKeys(t, c, 0, 0)
		wantKeys(t, c, 9, 0)
		_, err := c.Get("n4", string(namespace.Internal.Key([]byte("script0"))), "")
		must(t, err)
		if _, err := c.Node("n4").List(t.Context(), node.ListRequest{Since: since, Limit: 10}); !errors.Is(err, node.ErrSince) {
			t.Errorf("changes across a flush: %v, want ErrSince", err)
		}
	})
}

func TestFlushOrdersWritesDespiteClockSkew(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: five})
		c.Clock("n2").Set(200 * time.Millisecond)
		c.Clock("n3").Set(-200 * time.Millisecond)
		for _, name := range c.Live() {
			must(t, c.Node(name).Flush(t.Context(), 0))
			fill(t, c, 0, name, 40)
			wantKeys(t, c, 0, 40)
		}
	})
}

func TestFlushWithoutQuorumDeletesNothing(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: three})
		fill(t, c, 0, "k", 20)
		c.Partition([]string{"n1"}, []string{"n2", "n3"})
		if err := c.Node("n1").Flush(t.Context(), 0); !errors.Is(err, peer.ErrNotSent) {
			t.Fatalf("got %v, want ErrNotSent", err)
		}
		c.Heal()
		c.AwaitSettled()
		c.Converge()
		wantKeys(t, c, 0, 20)
	})
}

// An append that read its key before the flush must not write the old value back after it.
func TestUpdatesCarryNothingAcrossAFlush(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		// The race needs real threads, and so the real clock.
		c := New(t, Options{Nodes: five[:nodes:nodes], Timeout: slowMachine})
		var writers sync.WaitGroup
		var stop atomic.Bool
		add := func(key, text string) error {
			change := &kv.Change{Func: funcAppend, Args: [][]byte{[]byte(text)}}
			return c.Do(t.Context(), "n1", &kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: []byte(key)}, Change: change}).Err
		}
		keys := strings.Split("abcdef", "")
		for _, key := range keys {
			writers.Go(func() {
				for !stop.Load() {
					_ = add(key, ".") // may race with the flush
					runtime.Gosched()
				}
			})
		}
		t.Cleanup(func() { stop.Store(true); writers.Wait() })
		for range 30 {
			for _, key := range keys {
				must(t, add(key, "old"))
			}
			must(t, c.Node("n1").Flush(t.Context(), 0))
			for _, key := range keys {
				if value, _ := c.Get("n1", key, ""); strings.Contains(value, "old") {
					t.Fatalf("%d nodes: the value of %s survived the flush", nodes, key)
				}
			}
		}
		stop.Store(true)
	}
}
