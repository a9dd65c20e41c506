package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// docs/design/scale.md states these.
const (
	clientsPerNode = 64
	keysPerNode    = 4000
	scaleoutWarmUp = 400 * time.Millisecond
)

// scaleout estimates how throughput grows when each node has its own CPU. The nodes get equal quotas of
// one CPU, and capacity is the number of requests per CPU second of the busiest node. The clusters
// run at once and take turns.
type scaleout struct {
	*report
	sizes  []int
	quota  float64 // each node's fraction of a CPU
	rounds int
	length time.Duration // of one measurement
}

func scaleoutCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	var s scaleout
	program := programFlag(flags)
	docs := docsFlag(flags)
	flags.IntSliceVar(&s.sizes, "nodes", []int{3, 6, 12}, "cluster sizes; growth is relative to the first")
	flags.Float64Var(&s.quota, "quota", 0.07, "each node's fraction of a CPU")
	flags.IntVar(&s.rounds, "rounds", 5, "measurements per figure")
	flags.DurationVar(&s.length, "time", 2*time.Second, "the length of one measurement")
	return func(ctx context.Context, r *report) error {
		if os.Getenv(roleVariable) == roleFiller {
			fillCaches(ctx)
			return nil
		}
		switch {
		case s.rounds < 1 || s.length <= 0:
			return errors.New("--rounds and --time must be above 0")
		case slices.Min(s.sizes) < 3:
			return errors.New("--nodes: three replicas need at least 3 nodes")
		case s.quota < 0.01 || s.quota*float64(slices.Max(s.sizes)) > 1:
			return errors.New("--quota must be at least 0.01, and the quotas of the largest cluster must fit in one CPU")
		case *docs != "" && slices.ContainsFunc([]string{"nodes", "quota"}, flags.Changed):
			return errors.New("--docs needs a full run, without --nodes or --quota")
		}
		probe, err := newCPUGroup(s.quota) // If quotas are impossible, fail before any cluster starts.
		if err != nil {
			return err
		}
		if err := probe.Remove(); err != nil {
			return err
		}
		s.report = r
		if err := withTwoCPUs(ctx, func(nodeCPU string) error { return s.run(ctx, *program, nodeCPU) }); err != nil {
			return err
		}
		return s.save(*docs, "design/scale.md")
	}
}

func (s *scaleout) run(ctx context.Context, program, nodeCPU string) error {
	systems := each(s.sizes, func(nodes int) *system {
		sized := thunderdb(program, "RF=3", nodes, 3)
		sized.prefix = []string{"taskset", "--cpu-list", nodeCPU}
		return sized
	})
	return runAll(ctx, systems, func(clusters []*cluster) error { return s.measure(ctx, clusters) })
}

// loadedCluster is a cluster with its records, its clients and its quotas.
type loadedCluster struct {
	*cluster
	clients []client // Client i is connected to node i modulo nodes.
	records []string
	idle    float64 // It is the fraction of a CPU that a node uses without requests.
}

// measure prepares the clusters, and prints the table.
func (s *scaleout) measure(ctx context.Context, clusters []*cluster) error {
	all := each(clusters, func(c *cluster) *loadedCluster { return &loadedCluster{cluster: c} })
	for _, c := range all {
		defer func() { closeAll(c.clients) }()
		if err := c.setUp(ctx); err != nil {
			return fmt.Errorf("%s, %d nodes: %w", c.name, c.nodes, err)
		}
	}
	if err := parallel(len(all), func(i int) (err error) {
		all[i].idle, err = all[i].measureIdle(ctx)
		return cmp.Or(err, all[i].limitCPU(s.quota))
	}); err != nil {
		return err
	}
	s.table("", "", "nodes", "capacity (thousands/s)", "growth", "quota used")
	if err := s.compare(ctx, all, "SET", client.put); err != nil {
		return err
	}
	return s.compare(ctx, all, "GET", client.get)
}

// compare lets the clusters take turns with one command, and prints a row for each.
func (s *scaleout) compare(ctx context.Context, all []*loadedCluster, command string, do operation) error {
	results := make([]capacity, len(all))
	for range s.rounds {
		for i, c := range all {
			a, err := c.turn(ctx, do, s.length)
			if err != nil {
				return fmt.Errorf("%s, %d nodes: %w", command, c.nodes, err)
			}
			results[i].add(a, c.idle)
		}
	}
	for i, result := range results {
		growth := result.rates.over(results[0].rates)
		quotaUsed := fmt.Sprintf("%.0f %%", 100*result.busiest.median()/s.quota)
		s.row(command, fmt.Sprint(all[i].nodes), result.rates.spread(), growth.ratio(), quotaUsed)
	}
	return nil
}

// setUp stores the records and connects the clients.
func (c *loadedCluster) setUp(ctx context.Context) error {
	c.records = keys(keysPerNode * c.nodes)
	for range 3 { // Repeated writes let each heap grow to its working size.
		if _, err := c.load(ctx, c.cluster, c.records); err != nil {
			return err
		}
	}
	for i := range clientsPerNode * c.nodes {
		to, err := connectRESP(c.cluster, i%c.nodes)
		if err != nil {
			return err
		}
		c.clients = append(c.clients, to)
	}
	return nil
}

// turn saturates the cluster, and observes it while all clients are busy.
func (c *loadedCluster) turn(ctx context.Context, do operation, length time.Duration) (activity, error) {
	var requests atomic.Int64
	var observed atomic.Bool
	loadErr := make(chan error, 1)
	go func() {
		loadErr <- parallel(len(c.clients), func(i int) error {
			for !observed.Load() {
				if err := do(c.clients[i], ctx, []string{pick(c.records)}); err != nil {
					return err
				}
				requests.Add(1)
			}
			return nil
		})
	}()
	_ = launch.Sleep(ctx, scaleoutWarmUp) // observe returns the same error
	a, err := c.observe(ctx, length, &requests)
	observed.Store(true)
	if err := cmp.Or(err, <-loadErr); err != nil {
		return a, err
	}
	if a.requests == 0 {
		return a, errors.New("no request was answered; raise --time")
	}
	return a, nil
}
