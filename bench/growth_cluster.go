package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"time"

	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
)

// lastRepairMetric changes when a node completes a round of repair.
const lastRepairMetric = "thunderdb_last_comparison_timestamp_seconds"

// growthCluster is a loaded cluster that measures the cost of requests, without its background work.
type growthCluster struct {
	*metered
	records records
	keys    []string // sorted
	client  *countedClient
	idle    cost // per second, between rounds of repair
}

// withCluster starts and loads a cluster for use, and then removes it.
func (s growthStore) withCluster(ctx context.Context, program string, nodes int, use func(*growthCluster) error) error {
	first := thunderdb(program, s.url, min(nodes, startBatch), growthReplicas, "--store", s.url)
	first.staysEmpty = true
	return first.run(ctx, func(started *cluster) (err error) {
		c := &growthCluster{metered: &metered{cluster: started}, records: s.records, keys: s.records.keys(0, s.count)}
		if err := c.growTo(ctx, nodes); err != nil {
			return fmt.Errorf("add nodes: %w", err)
		}
		if err := c.loadKeys(ctx); err != nil {
			return fmt.Errorf("load the keys: %w", err)
		}
		c.client, err = dialCounted(started)
		if err != nil {
			return err
		}
		defer c.client.close()
		if err := c.measureIdleCost(ctx); err != nil {
			return err
		}
		if err := use(c); err != nil {
			output, _ := os.ReadFile(c.path("log", 0)) // Only the log says why a node has aborted an export.
			return fmt.Errorf("%w\nthe first node's log ends with:\n%s", err, output[max(0, len(output)-2000):])
		}
		return nil
	})
}

// growTo adds nodes in batches. If all started at once, they would starve each other of CPU.
func (c *growthCluster) growTo(ctx context.Context, nodes int) error {
	for c.nodes < nodes {
		for range min(startBatch, nodes-c.nodes) {
			if err := c.addNode(); err != nil {
				return err
			}
			c.nodes++
		}
		// On a busy machine, a large cluster takes longer than one call of form waits.
		if err := launch.Await(ctx, time.Second, 10*time.Minute, func() error { return c.form(ctx, c.cluster) }); err != nil {
			return err
		}
	}
	return c.awaitReady(ctx)
}

// loadKeys returns once all replicas hold the keys, and the nodes are idle.
func (c *growthCluster) loadKeys(ctx context.Context) error {
	if err := c.records.write(ctx, c.cluster, inStoredOrder(c.keys)); err != nil {
		return err
	}
	if err := awaitStatus(ctx, c.addr(0, httpPort), 500*time.Millisecond, func(s *thunder.Cluster) bool {
		var held int64
		for _, m := range s.Members {
			held += m.Keys
		}
		return launch.OKOrSlow(s) && s.Settled && held == int64(growthReplicas*len(c.keys))
	}); err != nil {
		return err
	}
	return c.awaitIdle(ctx)
}

// measureIdleCost takes the quietest of several seconds, so that it has gossip and probes, but no repair.
func (c *growthCluster) measureIdleCost(ctx context.Context) error {
	const windows = 3
	c.idle = cost{math.Inf(1), math.Inf(1)}
	for range windows {
		used, seconds, err := c.costDuring(func() error { return launch.Sleep(ctx, time.Second) })
		if err != nil {
			return fmt.Errorf("measure the idle cost: %w", err)
		}
		c.idle.cpu = min(c.idle.cpu, used.cpu/seconds)
		c.idle.bytes = min(c.idle.bytes, used.bytes/seconds)
	}
	return nil
}

// takeTurns returns the costs of a row's turns. An unmeasured one comes first, to open connections and fill caches.
// A short turn is repeated if a node completes a round of repair during it.
func (c *growthCluster) takeTurns(ctx context.Context, row growthRow, rounds int) (turns []cost, _ error) {
	const patience = 2 * time.Minute
	if err := row.turn(c, ctx); err != nil {
		return nil, err
	}
	lastKept := time.Now()
	for len(turns) < rounds {
		used, repaired, err := c.takeTurn(ctx, row)
		switch {
		case err != nil:
			return nil, err
		case row.long || !repaired:
			turns = append(turns, used)
			lastKept = time.Now()
		case time.Since(lastKept) > patience:
			return nil, fmt.Errorf("repair has disturbed every turn for %v", patience)
		}
	}
	return turns, nil
}

// takeTurn returns the cost of a turn less the idle cost, and whether a node has completed a round of repair meanwhile.
func (c *growthCluster) takeTurn(ctx context.Context, row growthRow) (_ cost, repaired bool, _ error) {
	repairsBefore, err := c.sumOf(ctx, lastRepairMetric)
	if err != nil {
		return cost{}, false, err
	}
	used, seconds, err := c.costDuring(func() error { return row.turn(c, ctx) })
	if err != nil {
		return cost{}, false, err
	}
	used.cpu = max(0, used.cpu-seconds*c.idle.cpu)
	used.bytes = max(0, used.bytes-seconds*c.idle.bytes)
	repairsAfter, err := c.sumOf(ctx, lastRepairMetric)
	return used, repairsAfter != repairsBefore, err
}

// costDuring returns what the nodes use while do runs, and how long that takes.
func (c *growthCluster) costDuring(do func() error) (_ cost, seconds float64, _ error) {
	began := time.Now()
	before, err := c.costSoFar()
	if err != nil {
		return cost{}, 0, err
	}
	if err := do(); err != nil {
		return cost{}, 0, err
	}
	after, err := c.costSoFar()
	return cost{after.cpu - before.cpu, after.bytes - before.bytes}, time.Since(began).Seconds(), err
}

// costSoFar returns the CPU time of the nodes, and the bytes on the loopback interface that are not the client's.
func (c *growthCluster) costSoFar() (cost, error) {
	cpu, err := c.cpuByNode()
	if err != nil {
		return cost{}, err
	}
	all, err := loopbackBytes()
	if err != nil {
		return cost{}, err
	}
	own, err := c.client.traffic()
	return cost{cpu.sum(), all - own}, err
}
