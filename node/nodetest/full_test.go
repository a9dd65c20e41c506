package nodetest

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// A node starts on a disk that is full to the last byte. It is read, and the others take
// the writes of its keys, whoever is asked. When there is room it gets what it has missed.
func TestBrimfulDisk(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		keys := ownedBy(c, "n1", 5)
		for _, key := range keys {
			must(t, c.Put("n2", key, "old", "all"))
		}
		c.Stop("n1")
		c.FailStore("n1", ErrBrimful)
		c.Start("n1")
		c.Await("n1 to serve", c.Node("n1").Serves)
		c.Pass(10 * time.Second) // what its clock might have used is over
		for i, key := range keys {
			if got, err := c.Get("n1", key, "one"); got != "old" || err != nil {
				t.Errorf("n1 has %s = %q, %v", key, got, err)
			}
			for _, through := range three {
				must(t, c.Put(through, key, "new", ""))
			}
			ops := []kv.Op{{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: []byte("new")}}, {Verb: kv.Delete, Entry: kv.Entry{Key: fmt.Append(nil, i)}}}
			for _, reply := range c.DoAll(t.Context(), "n1", ops) {
				must(t, reply.Err)
			}
		}
		c.FailStore("n1", nil)
		c.AwaitSettled()
		c.Converge()
	})
}

// Alone, such a node says to who writes that it is full.
func TestBrimfulDiskAlone(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: three[:1]})
		must(t, c.Put("n1", "k", "v", ""))
		c.Stop("n1")
		c.FailStore("n1", ErrBrimful)
		c.Start("n1")
		c.AwaitSettled()
		if got, err := c.Get("n1", "k", ""); got != "v" || err != nil {
			t.Errorf("k = %q, %v", got, err)
		}
		if err := c.Put("n1", "k", "w", ""); !errors.Is(err, kv.ErrFull) {
			t.Errorf("a write gets %v", err)
		}
		c.FailStore("n1", nil)
		c.Pass(2 * time.Second)
		must(t, c.Put("n1", "k", "w", ""))
	})
}

// A replica that refuses what the others take says that it lacks something, until it has
// got it. Restarted meanwhile, it is not ready; and one that fills up stays so, for it can
// be read.
func TestReplicaThatLacksIsShown(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		shows := func(lacks bool) {
			t.Helper()
			c.Await("the status", func() error {
				st, err := c.Node("n3").Status(t.Context())
				if err != nil || st.Settled == lacks || (st.Members[1].Lacks != "") != lacks {
					return fmt.Errorf("%+v, %w", st, err)
				}
				return nil
			})
		}
		shows(false)
		c.FailStore("n2", fmt.Errorf("%w: no sector left", kv.ErrFull))
		for i := range 50 {
			must(t, c.Put(three[i%3], fmt.Sprint(i), "v", ""))
		}
		shows(true)
		must(t, c.Node("n2").Ready())
		c.Pass(5 * time.Minute) // comparisons mend nothing
		shows(true)

		c.Kill("n2")
		c.Start("n2")
		c.Await("n2 to serve", c.Node("n2").Serves)
		if err := c.Node("n2").Ready(); err == nil || !strings.Contains(err.Error(), "no sector left") {
			t.Errorf("n2 lacks copies, and Ready says %v", err)
		}
		c.FailStore("n2", nil)
		c.AwaitSettled()
		must(t, c.CheckSame())
		shows(false)
	})
}

// After all were restarted over full disks, clients are served.
func TestSomebodyIsReadyWhereAllLack(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		for i, name := range three {
			c.FailStore(name, kv.ErrFull)
			for j := range 20 {
				must(t, c.Put("n1", fmt.Sprint(i, j), "v", ""))
			}
			c.FailStore(name, nil)
		}
		for _, name := range three {
			c.FailStore(name, kv.ErrFull)
		}
		for _, name := range three {
			c.Kill(name)
		}
		for _, name := range three {
			c.Start(name)
		}
		c.Await("a node to be ready", func() error {
			return cmp.Or(c.Node("n2").Serves(), c.Node("n3").Serves(), c.Node("n1").Ready())
		})
	})
}

// A member that leaves does its part until others have taken over what it holds, however
// long that takes.
func TestWhoLeavesDoesItsPart(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: []string{"n1", "n2", "n3", "n4"}})
		for i := range 50 {
			must(t, c.Put("n1", fmt.Sprint(i), "v", "all"))
		}
		c.FailStore("n2", kv.ErrFull)
		left := make(chan error, 1)
		go func() { left <- c.Node("n4").Leave(t.Context(), node.ChangeOptions{}) }()
		c.Pass(10 * time.Second)
		st, err := c.Node("n1").Status(t.Context())
		if err != nil || st.Change == nil || c.Node("n4").Ready() == nil {
			t.Errorf("n4 is not leaving: %+v, %v", st, err)
		}
		for _, p := range st.Problems {
			if p.Node == "n4" {
				t.Errorf("%+v", p)
			}
		}
		c.FailStore("n2", nil)
		must(t, <-left)
	})
}
