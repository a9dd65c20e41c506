package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// awaitState waits until a node says that the cluster is in a state, and returns what it
// says.
func (c *Cluster) awaitState(through string, want health.State) node.Status {
	c.t.Helper()
	var got node.Status
	c.Await("the cluster to be "+string(want), func() error {
		var err error
		if got, err = c.Node(through).Status(c.t.Context()); err == nil && got.State != want {
			err = fmt.Errorf("it is %s: %+v", got.State, got.Problems)
		}
		return err
	})
	return got
}

// Whether all is well, one is down, or too many are, every node that is left says so, and
// that no supervisor should restart it.
func TestStateOfACluster(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: three})
		must(t, c.Put("n1", "k", "v", "all"))
		if st := c.awaitState("n1", health.OK); len(st.Problems) > 0 {
			t.Errorf("all is well, but for %+v", st.Problems)
		}
		c.Kill("n3")
		c.Pass(time.Minute)
		st := c.awaitState("n1", health.Degraded)
		if said := st.Problems[0]; st.Settled || said.Node != "n3" || !strings.Contains(said.What, "down for ") || st.UnderReplicated == 0 || st.Unserved > 0 {
			t.Errorf("one is down: %+v", st)
		}
		must(t, c.Node("n1").Reaches())
		c.Kill("n2")
		c.Pass(time.Minute)
		st = c.awaitState("n1", health.Down)
		if !strings.Contains(st.Problems[0].What, "n1 sees 1 of 3 members") || st.Unserved == 0 {
			t.Errorf("two are down: %+v", st)
		}
		n := c.Node("n1")
		if err := n.Reaches(); !errors.Is(err, node.ErrNotReady) {
			t.Errorf("a node that can serve no key: %v", err)
		}
		must(t, errors.Join(n.Ready(), n.Started())) // it could do its part, and must live on
	})
}

func TestNewNodeIsReadyOnlyWithItsFeatures(t *testing.T) {
	t.Parallel()
	for _, names := range [][]string{{"n1"}, three} {
		Bubble(t, func(t *testing.T) {
			c := New(t, Options{saveTime: 100 * time.Millisecond})
			for _, name := range names {
				c.Start(name)
			}
			for _, name := range names {
				n := c.Node(name)
				c.Await(name+" to be ready", n.Ready)
				began := time.Now()
				if err := n.CheckFeature(feature.Supported, "the test"); err != nil || time.Since(began) > 0 {
					t.Errorf("%s of %d was ready %v before its features: %v", name, len(names), time.Since(began), err)
				}
			}
		})
	}
}

// Who restarts has forgotten what the others missed. Until the replicas have been compared
// the cluster is not OK.
func TestNotOKWhereHintsWereLost(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: three, TransferRate: 10_000})
		c.Kill("n3")
		c.Pass(10 * time.Second)
		for i := range 50 {
			must(t, c.Put("n1", fmt.Sprint(i), strings.Repeat("v", 1000), ""))
		}
		for _, name := range []string{"n1", "n2"} { // who know what n3 has missed
			c.Kill(name)
			c.Start(name)
			c.Pass(10 * time.Second)
		}
		c.Start("n3")
		c.AwaitSettled()
		if c.CheckSame() == nil {
			t.Error("n3 has all at once")
		}
		for _, name := range three {
			if st, err := c.Node(name).Status(t.Context()); err != nil || st.State != health.Degraded || st.Settled {
				t.Errorf("%s says %+v, %v", name, st, err)
			}
		}
		if st := c.awaitState("n1", health.OK); !st.Settled {
			t.Errorf("it is OK and not settled: %+v", st)
		}
		must(t, c.CheckSame())
	})
}
