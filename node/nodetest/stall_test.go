package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node/health"
)

// headline returns the first problem in a node's status, or the zero Problem.
func headline(t *testing.T, c *Cluster, name string) health.Problem {
	t.Helper()
	st, err := c.Node(name).Status(t.Context())
	must(t, err)
	if len(st.Problems) == 0 {
		return health.Problem{}
	}
	return st.Problems[0]
}

func TestUndeliverableHintsNeedAction(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		c.Stop("n3")
		for i := range 10 {
			must(t, c.Put("n1", fmt.Sprint(i), "v", ""))
		}
		c.Pass(time.Minute)
		c.FailStore("n3", errors.New("bad sector"))
		c.Start("n3")
		c.Await("n3 to serve", c.Node("n3").Serves)
		c.Pass(2 * time.Second)
		if p := headline(t, c, "n1"); !p.Transient {
			t.Errorf("the time that n3 was down counts as a stall: %+v", p)
		}
		c.Pass(20 * time.Second)
		if p := headline(t, c, "n1"); p.Transient || !strings.Contains(p.What, "bad sector") || !strings.Contains(p.Do, "store of n3") {
			t.Errorf("headline = %+v", p)
		}
		c.FailStore("n3", nil)
		c.AwaitSettled()
	})
}

// The stall is measured in the background: no earlier status request is needed.
func TestStalledRebalanceNeedsAction(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		for i := range 50 {
			must(t, c.Put("n1", fmt.Sprint(i), "v", ""))
		}
		c.FailStore("n4", errors.New("bad sector"))
		c.Start("n4")
		c.Pass(90 * time.Second)
		st, err := c.Node("n1").Status(t.Context())
		must(t, err)
		if len(st.Problems) != 2 || !strings.Contains(st.Problems[0].Do, "log of n4") || !strings.Contains(st.Problems[1].Do, "no progress") {
			t.Errorf("problems = %+v", st.Problems)
		}
	})
}
