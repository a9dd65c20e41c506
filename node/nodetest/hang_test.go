package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/health"
)

// One store hangs, for those who write or for all: through every node everything goes
// on, and the node is what it was when its store is back.
func TestHangingStore(t *testing.T) {
	t.Parallel()
	for _, reads := range []bool{false, true} {
		t.Run(fmt.Sprintf("reads=%v", reads), func(t *testing.T) {
			t.Parallel()
			scenario(t, Options{}, func(t *testing.T, c *Cluster) {
				load := c.Load(LoadOptions{Every: 50 * time.Millisecond})
				c.Pass(time.Second)
				c.Hang("n1", reads)
				c.Pass(15 * time.Second)
				if n := c.Node("n1"); n.Ready() == nil || n.Serves() != nil {
					t.Errorf("n1 is ready: %v, and serves: %v", n.Ready(), n.Serves())
				}
				if st, err := c.Node("n2").Status(t.Context()); err != nil || st.Members[0].Trouble == "" || st.Settled {
					t.Errorf("the status says %+v, %v", st, err)
				}
				c.Unhang("n1")
				c.AwaitSettled()
				report := load.Stop()
				if report.Failed > 0 || len(report.Wrong) > 0 {
					t.Errorf("seed %d: %+v", c.Seed(), report)
				}
				for name, out := range report.Outage {
					if out > time.Second {
						t.Errorf("seed %d: %s acknowledged nothing for %v", c.Seed(), name, out)
					}
				}
				verify(t, c)
			})
		})
	}
}

// While nobody knows yet that the store of a node hangs, also for who reads, what asks
// for many keys at once goes around it.
func TestReadsOfManyKeysOverAHangingStore(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		var gets []kv.Op
		for i := range 50 {
			key := fmt.Sprint(i)
			must(t, c.Put("n1", key, "v", "all"))
			gets = append(gets, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}})
		}
		for what, do := range map[string]func() error{
			"batch": func() error {
				for _, reply := range c.Node("n1").DoAll(t.Context(), gets) {
					if reply.Err != nil {
						return reply.Err
					}
				}
				return nil
			},
			"list":    func() error { _, err := c.List("n1"); return err },
			"explain": func() error { _, err := c.Node("n1").Explain(t.Context(), []byte("1")); return err },
		} {
			c.Hang("n1", true)
			done := make(chan error, 1)
			go func() { done <- do() }()
			select {
			case err := <-done:
				if err != nil {
					t.Errorf("%s: %v", what, err)
				}
			case <-time.After(5 * time.Second):
				t.Errorf("%s waits for the store", what)
			}
			c.Unhang("n1")
			c.AwaitSettled()
		}
	})
}

// A store that hangs is noticed also where the clock was set back, and one that does not
// is not taken for one.
func TestHangingStoreAndAWrongClock(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		c.Clock("n1").Set(-time.Hour)
		c.Pass(5 * time.Second)
		must(t, c.Node("n1").Ready())
		c.Hang("n1", false)
		c.Pass(5 * time.Second)
		if c.Node("n1").Ready() == nil {
			t.Error("n1 says that it is ready")
		}
		c.Unhang("n1")
		c.Pass(5 * time.Second)
		must(t, c.Node("n1").Ready())
	})
}

// Keys stay linearizable while a store hangs, and when it then performs the operations that have waited.
func TestHistoryOverAHangingStore(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	for _, reads := range []bool{false, true} {
		t.Run(fmt.Sprintf("reads=%v", reads), func(t *testing.T) {
			t.Parallel()
			var h *History
			scenario(t, Options{Timeout: 2 * time.Second}, func(_ *testing.T, c *Cluster) {
				r := c.Record(HistoryOptions{PerKey: 40, Every: 30 * time.Millisecond})
				c.Hang("n1", reads)
				c.Await("n1 to notice", func() error {
					if c.Node("n1").Ready() == nil {
						return errors.New("it is ready")
					}
					return nil
				})
				c.Unhang("n1")
				c.AwaitSettled()
				h = r.Stop()
			})
			checkHistory(t, h, registers)
		})
	}
}

// Where too few stores answer nothing is acknowledged, and it is said why.
func TestHangingMajority(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		must(t, c.Put("n1", "old", "v", ""))
		c.Hang("n1", false)
		c.Hang("n2", false)
		c.Pass(5 * time.Second)
		begun := time.Now()
		err := c.Put("n3", "k", "v", "")
		if took := time.Since(begun); err == nil || took > time.Second {
			t.Errorf("%v after %v", err, took)
		}
		for _, name := range []string{"n1", "n2"} {
			if !strings.Contains(fmt.Sprint(err), name+": store unavailable: it has not answered for") {
				t.Errorf("%v", err)
			}
		}
		if got, err := c.Get("n3", "old", ""); got != "v" || err != nil {
			t.Errorf("%q, %v", got, err)
		}
		c.Unhang("n1")
		c.Unhang("n2")
		c.AwaitSettled()
		must(t, c.Put("n3", "k", "after", ""))
	})
}

// Whoever is asked while another is silent knows what it holds itself.
func TestStatusBesideASilentNode(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		for range 10 {
			c.AwaitSettled()
			c.Pass(2 * time.Second) // what the nodes have said is old
			c.Pause("n3")
			st, err := c.Node("n1").Status(t.Context())
			c.Resume("n3")
			if err != nil || st.Members[0].Silent || !st.Members[2].Silent || st.State != health.Degraded {
				t.Fatalf("%+v, %v", st, err)
			}
		}
	})
}

// A read asks one more replica where the one that it has asked takes its time, and takes the
// answer that comes first. Time is the cluster's own.
func TestReadHedges(t *testing.T) {
	t.Parallel()
	for _, slow := range [][]string{{"n2"}, {"n3"}, {"n2", "n3"}} {
		t.Run(strings.Join(slow, "+"), func(t *testing.T) {
			scenario(t, Options{}, func(t *testing.T, c *Cluster) {
				const delay = 200 * time.Millisecond
				must(t, c.Put("n1", "k", "v", "all"))
				for _, name := range slow {
					c.Network().Transit("n1", name, Transit{Delay: delay})
				}
				began := time.Now()
				got, err := c.Get("n1", "k", "")
				if took := time.Since(began); got != "v" || len(slow) == 1 && took >= delay {
					t.Errorf("%q after %v: %v", got, took, err)
				}
			})
		})
	}
}
