package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/topology"
)

// One of three has lost its disk and is being filled, slowly, when another dies: the
// one that is left holds everything, and by force it serves at once, not when the
// other is full.
func TestForcedWhileFilling(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: three, Detect: 300 * time.Millisecond, TransferRate: 4 << 10})
		value := strings.Repeat("v", 1000)
		for i := range 200 {
			must(t, c.Put("n1", fmt.Sprint(i), value, "all"))
		}
		c.Kill("n2")
		c.Wipe("n2")
		c.Await("n2 to be filled", func() error {
			if !c.Node("n2").Upkeep().Changing {
				return errors.New("not yet")
			}
			return nil
		})
		c.Kill("n3")
		c.Await("n3 to be down", func() error {
			if err := c.Forget(t.Context(), "n1", "n3", false); !errors.Is(err, topology.ErrTooFew) {
				return fmt.Errorf("not yet: %w", err)
			}
			return nil
		})
		must(t, c.Forget(t.Context(), "n1", "n3", true))
		c.Pass(time.Second)
		for _, name := range []string{"n1", "n2"} {
			if !c.Node(name).Upkeep().Changing {
				t.Fatalf("%s is filled already: it would show nothing", name)
			}
			for i := range 200 {
				key := fmt.Sprint(i)
				if got, err := c.Get(name, key, ""); err != nil || got != value {
					t.Fatalf("%s: %q is %.10q, %v", name, key, got, err)
				}
			}
			must(t, c.Put(name, "new "+name, "v", ""))
		}
		got, err := c.List("n2")
		if err != nil || len(got) != 202 {
			t.Errorf("a listing has %d keys, %v", len(got), err)
		}
		c.AwaitSettled()
	})
}

// Who is left is asked to go on before it has noticed that the last of the others is
// down, too.
func TestForcedBeforeAllAreSeenDown(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: three, Detect: 5 * time.Second})
		must(t, c.Put("n1", "k", "v", "all"))
		c.Kill("n2")
		c.Await("n2 to be down", func() error {
			st, err := c.Node("n1").Status(t.Context())
			if err == nil && st.Members[1].Status != "down" {
				err = errors.New("not yet")
			}
			return err
		})
		c.Kill("n3")
		must(t, c.Forget(t.Context(), "n1", "n2", true))
		if got, err := c.Get("n1", "k", ""); err != nil || got != "v" {
			t.Errorf("k is %q, %v", got, err)
		}
	})
}

// A script asks all who are left at once to go on: they do so together.
func TestForcedByAllAtOnce(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: []string{"n1", "n2", "n3", "n4", "n5"}, Detect: 300 * time.Millisecond})
		must(t, c.Put("n1", "k", "v", ""))
		for _, name := range []string{"n3", "n4", "n5"} {
			c.Kill(name)
		}
		c.Pass(5 * time.Second)
		c.Network().TransitAll(Transit{Delay: 50 * time.Millisecond})
		var forcing sync.WaitGroup
		for i, name := range []string{"n1", "n2"} {
			forcing.Go(func() {
				if err := c.Forget(t.Context(), name, []string{"n3", "n4"}[i], true); err != nil && !errors.Is(err, topology.ErrNoMember) {
					t.Errorf("at %s: %v", name, err)
				}
			})
		}
		forcing.Wait()
		c.Pass(time.Second)
		for _, name := range []string{"n1", "n2"} {
			if err := c.Put(name, "new "+name, "v", "all"); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if one, two := c.Node("n1").Ring().Cluster(), c.Node("n2").Ring().Cluster(); one != two {
			t.Errorf("n1 is in %s, n2 in %s", one, two)
		}
	})
}

// One that is leaving is asked to force, and has a member do it: that one goes on, too,
// though whoever asked becomes a stranger before it is done.
func TestForcedThroughALeaver(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: []string{"n1", "n2", "n3", "n4"}, Detect: 300 * time.Millisecond, TransferRate: 1 << 10})
		for i := range 100 {
			must(t, c.Put("n1", fmt.Sprint(i), strings.Repeat("v", 1000), "all"))
		}
		must(t, c.Node("n4").Leave(t.Context(), node.ChangeOptions{}))
		c.Await("n4 to be on its way out", func() error {
			if !c.Node("n1").Upkeep().Changing {
				return errors.New("not yet")
			}
			return nil
		})
		c.Kill("n2")
		c.Kill("n3")
		c.Pass(5 * time.Second)
		c.Network().TransitAll(Transit{Delay: 50 * time.Millisecond})
		must(t, c.Forget(t.Context(), "n4", "n2", true))
		c.Pass(time.Second)
		for i := range 100 {
			if _, err := c.Get("n1", fmt.Sprint(i), ""); err != nil {
				t.Fatalf("%d: %v", i, err)
			}
		}
	})
}

// One node after another loses what it holds, each as soon as the last is ready: that
// is not before it has been filled, so that nothing is lost.
func TestReadyOnceFilled(t *testing.T) {
	t.Parallel()
	for _, nodes := range [][]string{three, {"n1", "n2", "n3", "n4", "n5"}} {
		t.Run(fmt.Sprint(len(nodes)), func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				c := New(t, Options{Nodes: nodes, Detect: 300 * time.Millisecond, TransferRate: 16 << 10, Forgetful: true, Patience: 10 * time.Minute})
				value := strings.Repeat("v", 1000)
				for i := range 200 {
					must(t, c.Put("n1", fmt.Sprint(i), value, ""))
				}
				for _, name := range nodes {
					c.Kill(name)
					n := c.Start(name)
					filling := false
					c.Await(name+" to be ready", func() error {
						err := n.Ready()
						filling = filling || errors.Is(err, node.ErrFilling)
						return err
					})
					if !filling {
						t.Errorf("%s was not filled before it was ready: it shows nothing", name)
					}
				}
				for _, name := range nodes {
					for i := range 200 {
						if got, err := c.Get(name, fmt.Sprint(i), ""); err != nil || got != value {
							t.Fatalf("%s: %d is %.10q, %v", name, i, got, err)
						}
					}
				}
			})
		})
	}
}
