package nodetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/health"
)

// overwrite writes a few keys through every node, plainly and conditionally, and returns the errors.
func overwrite(t *testing.T, c *Cluster) (errs []error) {
	t.Helper()
	for _, name := range c.Live() {
		for i := range 12 {
			op := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Append(nil, i), Value: []byte(name)}}
			if i%2 == 0 {
				op.If = &kv.Condition{Matches: true, MatchAny: true}
			}
			if err := c.Do(t.Context(), name, &op).Err; err != nil {
				errs = append(errs, fmt.Errorf("key %d through %s: %w", i, name, err))
			}
		}
	}
	return errs
}

func putNumbered(t *testing.T, c *Cluster, value string) {
	t.Helper()
	for i := range 12 {
		must(t, c.Put("n1", fmt.Sprint(i), value, "all"))
	}
}

func TestClockSkewIsReportedUntilItIsCorrected(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		nodes   int
		offset  time.Duration
		restart bool
		want    string
	}{
		{3, time.Hour, false, "the clock of n2 is 1h0m0s ahead of the majority"},
		{3, time.Hour, true, "the clock of n2 is 1h0m0s ahead of the majority"},
		{3, -time.Hour, false, "the clock of n2 is 1h0m0s behind the majority"},
		{3, 3 * time.Second, false, "the clock of n2 is 3s ahead of the majority"},
		{3, -3 * time.Second, true, "the clock of n2 is 3s behind the majority"},
		{2, time.Hour, true, "the clock of n2 is 1h0m0s ahead of that of n1"},
		{2, -time.Hour, false, "the clock of n1 is 1h0m0s ahead of that of n2"},
	} {
		t.Run(fmt.Sprint(test.nodes, test.offset, test.restart), func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				c := New(t, Options{Nodes: three[:test.nodes], Replicas: test.nodes})
				putNumbered(t, c, "old")
				c.Clock("n2").Set(test.offset)
				if test.restart {
					c.Stop("n2")
					c.Start("n2")
				}
				c.Pass(5 * time.Second)
				for _, name := range c.Live() {
					if p := headline(t, c, name); p.State != health.Degraded || !strings.HasPrefix(p.What, test.want) || !strings.Contains(p.Do, "NTP") {
						t.Errorf("status of %s: %+v", name, p)
					}
					if st, _ := c.Node(name).Status(t.Context()); strings.Contains(fmt.Sprint(st.Problems), "Leave the clock") {
						t.Errorf("%s advises to keep a wrong clock: %+v", name, st.Problems)
					}
					if got := c.Node(name).ClockSkew(); (got - test.offset.Abs()).Abs() > 100*time.Millisecond {
						t.Errorf("%s measures a skew of %v", name, got)
					}
				}
				for _, err := range overwrite(t, c) {
					t.Errorf("with skew: %v", err)
				}

				c.Clock("n2").Set(0)
				if test.restart {
					c.Stop("n2")
					c.Start("n2")
				}
				c.Pass(5 * time.Second)
				st, err := c.Node("n1").Status(t.Context())
				must(t, err)
				warned := strings.Contains(fmt.Sprint(st.Problems), "the timestamps of n2 are")
				if st.State != health.OK || test.restart && warned != (test.offset == time.Hour) {
					t.Errorf("after the correction: %+v", st.Problems)
				}
				must(t, c.CheckSame())
				for _, err := range overwrite(t, c) {
					t.Errorf("after the correction: %v", err)
				}
			})
		})
	}
}

func TestErrorsNameTheSkewedClock(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		c.Clock("n3").Set(-time.Hour)
		c.Pass(3 * time.Second)
		for _, name := range three {
			err := c.Put(name, "k", "v", "all")
			if err == nil || !strings.HasPrefix(err.Error(), "the clock of n3 is 1h0m0s behind") {
				t.Errorf("a write to all replicas through %s: %v", name, err)
			}
		}
	})
}

func TestSlowAnswersAreNotClockSkew(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		c.Pass(2 * time.Second)
		c.Network().Transit("n3", "n1", Transit{Delay: 700 * time.Millisecond})
		for range 5 {
			c.Pass(time.Second)
			for _, name := range three {
				st, err := c.Node(name).Status(t.Context())
				if skew := c.Node(name).ClockSkew(); err != nil || skew > time.Millisecond || strings.Contains(fmt.Sprint(st.Problems), "clock") {
					t.Errorf("%s measures a skew of %v, and reports %+v, %v", name, skew, st.Problems, err)
				}
			}
		}
	})
}
