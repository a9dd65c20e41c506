package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	api "github.com/thunderdb/thunderdb/client"
)

// reportsExecutor checks the INFO of some nodes.
func (c *txnCluster) reportsExecutor(through []string, name string, state api.ExecutorState) error {
	want := fmt.Sprintf("executor:%s\r\nexecutor_state:%s\r\n", name, state)
	for _, asked := range through {
		if got := c.do(asked, "INFO", "transactions"); !strings.Contains(got, want) {
			return fmt.Errorf("%s reports %q, want %q", asked, got, want)
		}
	}
	return nil
}

func (c *txnCluster) expectExecutor(through []string, name string, state api.ExecutorState) {
	c.t.Helper()
	if err := c.reportsExecutor(through, name, state); err != nil {
		c.t.Fatal(err)
	}
}

func TestAllNodesNameTheExecutor(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
		c.expectExecutor(five, "", api.ExecutorNone)
		first, others := c.someExecutor()
		c.expectExecutor(five, first, api.ExecutorActive)

		c.stallExecutor(first, 3*time.Second)
		c.expectExecutor(five, first, api.ExecutorActive)

		c.Kill(first)
		second := c.executor() // without any request
		c.Await("all nodes to name the successor", func() error { return c.reportsExecutor(others, second, api.ExecutorActive) })

		c.Start(first)
		c.AwaitSettled()
		c.Await("the successor to resign", func() error { return c.reportsExecutor(five, "", api.ExecutorNone) })
	})
}

func TestExecutorIsReportedDownUntilItIsReplaced(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		c.noTakeovers.Store(true)
		c.Kill(executor)
		c.Await("the executor to be reported down", func() error {
			if first, _ := c.process(others[0]).layer.Locate(t.Context()); first.Node != executor || first.State != api.ExecutorDown {
				return fmt.Errorf("the executor is %+v", first)
			}
			return nil
		})
	})
}

func TestEachJournalIsReportedWithItsExecutor(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
		tags := c.tags(3)
		slices.SortFunc(tags, func(a, b string) int { return int(c.home(a)) - int(c.home(b)) })
		var want []api.Executor
		info := "executor:\r\nexecutor_state:none\r\n"
		for _, tag := range tags[:2] {
			c.do(five[0], "MSETNX", tag+"a", "1", tag+"b", "2")
			e := api.Executor{Journal: int(c.home(tag)), Node: c.executorOf(c.home(tag)), State: api.ExecutorActive}
			want, info = append(want, e), info+fmt.Sprintf("journal%d:executor=%s,state=active\r\n", e.Journal, e.Node)
		}
		for _, asked := range five {
			if got := c.do(asked, "INFO", "transactions"); !strings.Contains(got, info) || strings.Count(got, "journal") != len(want) {
				t.Errorf("%s reports %q, want %q", asked, got, info)
			}
			for i, home := range append(want, api.Executor{Journal: int(c.home(tags[2])), State: api.ExecutorNone}) {
				if got := c.process(asked).layer.LocateKey(t.Context(), 0, []byte("any"+tags[i])); got != home {
					t.Errorf("%s locates %s at %+v, want %+v", asked, tags[i], got, home)
				}
			}
		}

		victim := want[0].Node
		c.noTakeovers.Store(true)
		c.Kill(victim)
		want[0].State = api.ExecutorDown
		c.Await("the executor to be reported down", func() error {
			if _, all := c.process(want[1].Node).layer.Locate(t.Context()); !slices.Contains(all, want[0]) {
				return fmt.Errorf("the executors are %+v", all)
			}
			return nil
		})
	})
}

func TestLocatingTheExecutorWithoutAQuorumIsBounded(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*Cluster, string){"killed": (*Cluster).Kill, "paused": (*Cluster).Pause} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			fault(c.Cluster, executor)
			fault(c.Cluster, others[0])
			began := time.Now()
			c.expectExecutor(others[1:], "", api.ExecutorUnknown)
			if took := time.Since(began); took >= time.Second { // of simulated time
				t.Errorf("INFO took %v", took)
			}
			// Without the registry, any home may have an executor.
			if got := c.do(others[1], "INFO", "transactions"); strings.Count(got, "executor=,state=unknown") != 3 {
				t.Errorf("INFO reports %q, want three unknown journals", got)
			}
		})
	}
}
