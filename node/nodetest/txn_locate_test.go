package nodetest

import (
	"fmt"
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
		for _, name := range others {
			c.process(name).stop() // its transaction layer, so that it cannot take over
		}
		c.Kill(executor)
		c.Await("the executor to be reported down", func() error {
			if name, state := c.process(others[0]).layer.Locate(t.Context()); name != executor || state != api.ExecutorDown {
				return fmt.Errorf("the executor is %q, %s", name, state)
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
		})
	}
}
