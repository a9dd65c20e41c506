package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

func TestRepairDoesNotBlameAMemberThatHasReturned(t *testing.T) {
	t.Parallel()
	scenario(t, withDamage, func(t *testing.T, c *Cluster) {
		fillPartitions(t, c)
		c.Kill("n3")
		c.damage("n1", partitionOfKey("k1"), nil)()
		c.Pass(time.Minute)

		c.Restart("n3")
		c.life("n1").store.saveDelay.Store(int64(2 * time.Second)) // The next attempt takes a while.
		if !slices.ContainsFunc(awaitUnblockedRepair(t, c), func(p health.Problem) bool { return p.Transient }) {
			t.Error("status has never reported the repair as in progress")
		}
	})
}

// wantNoCommandAbout checks the status of a node for as long as its ring has a member that the others have dropped.
func (o *operator) wantNoCommandAbout(former, asked string) {
	o.t.Helper()
	sawLag := false
	for end := time.Now().Add(10 * time.Second); time.Now().Before(end); o.pass(100 * time.Millisecond) {
		for _, p := range o.status(asked).Problems {
			sawLag = sawLag || strings.Contains(p.What, former+" is no longer a member")
			for _, r := range p.Advice.Remedies() {
				if r.Command() != "" && slices.Contains(r.Nodes(), former) {
					o.t.Fatalf("%s reports %+v", asked, p)
				}
			}
		}
	}
	if !sawLag {
		o.t.Errorf("%s has never reported that its ring is outdated", asked)
	}
}

func TestLaggingNodeAdvisesNoCommandForAFormerMember(t *testing.T) {
	t.Parallel()
	t.Run("it has left", func(t *testing.T) {
		t.Parallel()
		Bubble(t, func(t *testing.T) {
			o := newOperator(t, 2, Options{Replicas: 1, Partitions: 16, TransferRate: 2 << 10})
			o.write("before", 128)
			leaving := o.c.Node("n2")
			must(t, leaving.Leave(t.Context(), node.ChangeOptions{}))
			moving(t, o.c.Cluster)
			o.start("n3") // It waits to join, so the rebalance does not wait for it.
			o.pass(3 * time.Second)
			o.c.life("n3").store.saveDelay.Store(int64(1900 * time.Millisecond))
			o.c.Await("n2 to leave", func() error {
				o.status("n3") // This keeps the cached reports as old as they can be.
				select {
				case <-leaving.Left():
					return nil
				default:
					return errors.New("it is a member")
				}
			})
			o.wantNoCommandAbout("n2", "n3")
		})
	})
	t.Run("it was forgotten", func(t *testing.T) {
		t.Parallel()
		Bubble(t, func(t *testing.T) {
			o := newOperator(t, 5, Options{Partitions: 16})
			o.kill("n5", true)
			o.pass(3 * time.Second)
			o.c.FailStore("n4", ErrBrimful) // It cannot save the next ring.
			must(t, o.c.Node("n1").Forget(t.Context(), "n5", false, node.ChangeOptions{IgnoreSpace: true}))
			o.wantNoCommandAbout("n5", "n4")
		})
	})
}

// A removed member stays in the old ring until the rebalance has ended.
func TestRepairDoesNotBlameAMemberThatWasRemoved(t *testing.T) {
	t.Parallel()
	opts := withDamage
	opts.Nodes = []string{"n1", "n2", "n3", "n4", "n5", "n6"}
	opts.Replicas = 5 // The repair has enough sources without n5.
	Bubble(t, func(t *testing.T) {
		c := New(t, opts)
		fillPartitions(t, c)
		c.Kill("n5")
		c.damage("n1", []int{0, 1, 2, 3, 4, 5, 6, 7}, nil)()
		c.Pass(time.Minute)

		c.life("n1").store.saveDelay.Store(int64(2 * time.Second)) // The next attempt takes a while.
		removed := make(chan error, 1)
		go func() { removed <- c.Forget(t.Context(), "n1", "n5", false) }()
		if !slices.ContainsFunc(awaitUnblockedRepair(t, c), func(p health.Problem) bool { return strings.Contains(p.What, "is copying") }) {
			t.Error("status has never reported the repair as in progress")
		}
		must(t, <-removed)
	})
}

func TestRebalanceDoesNotBlameASourceThatHasReturned(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Replicas: 1, TransferRate: 10_000}, func(t *testing.T, c *Cluster) {
		for i := range 400 {
			must(t, c.Put("n1", fmt.Sprint(i), strings.Repeat("v", 10_000), ""))
		}
		reason := func() string {
			st, err := c.Node("n2").Status(t.Context())
			must(t, err)
			if st.Change == nil {
				t.Fatal("no rebalance is in progress")
			}
			return st.Change.Reasons["n4"]
		}
		c.Start("n4")
		c.Pass(5 * time.Second)
		c.Kill("n3")
		c.Await("the failed copy", func() error {
			if why := reason(); !strings.Contains(why, "n3 is down") {
				return fmt.Errorf("the reason is %q", why)
			}
			return nil
		})

		c.Restart("n3")
		c.Pass(5 * time.Second)
		if why := reason(); why != "" {
			t.Errorf("the rebalance is reported as blocked: %s", why)
		}
		c.AwaitSettled()
	})
}

// awaitUnblockedRepair checks that status does not report the repair of n1 as blocked, and returns its reports of the damage.
func awaitUnblockedRepair(t *testing.T, c *Cluster) (reported []health.Problem) {
	t.Helper()
	for end := time.Now().Add(25 * time.Second); time.Now().Before(end); c.Pass(200 * time.Millisecond) {
		st, err := c.Node("n2").Status(t.Context())
		must(t, err)
		at := slices.IndexFunc(st.Problems, func(p health.Problem) bool { return p.Kind == problemkind.Damage })
		if at < 0 {
			break
		}
		reported = append(reported, st.Problems[at])
		if st.Problems[at].Advice.Has(remedy.Unblock) {
			t.Fatalf("status reports %+v", st.Problems[at])
		}
	}
	awaitRepaired(c, "n1")
	return reported
}
