package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"
)

// shareRun holds the settings of the share subcommand.
type shareRun struct {
	program                string
	clientsPerNode, rounds int
	warmUp, length         time.Duration
}

// shareCommand measures how evenly workloads spread over the nodes. On a machine with few cores, that shows
// whether throughput could grow with the cluster.
func shareCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	var s shareRun
	all := shareWorkloads()
	names := each(all, func(w shareWorkload) string { return w.name })
	program := programFlag(flags)
	docs := docsFlag(flags)
	chosen := flags.StringSlice("workloads", names, "the workloads to run")
	sizes := flags.IntSlice("nodes", []int{3, 6, 9}, "cluster sizes")
	flags.IntVar(&s.clientsPerNode, "clients", 64, "connections per node")
	flags.IntVar(&s.rounds, "rounds", 3, "measurements per figure")
	flags.DurationVar(&s.warmUp, "warm-up", 2*time.Second, "the load before each measurement")
	flags.DurationVar(&s.length, "time", 3*time.Second, "the length of one measurement")
	return func(ctx context.Context, r *report) error {
		switch {
		case len(*chosen) == 0 || slices.ContainsFunc(*chosen, func(name string) bool { return !slices.Contains(names, name) }):
			return fmt.Errorf("--workloads must be among %v", names)
		case s.clientsPerNode < 1 || s.rounds < 1 || s.length <= 0 || slices.Min(*sizes) < 1:
			return errors.New("--clients, --rounds, --time and --nodes must be above 0")
		case *docs != "" && slices.ContainsFunc([]string{"workloads", "clients"}, flags.Changed):
			return errors.New("--docs needs a full run, without --workloads or --clients")
		}
		s.program = *program
		r.table("", "", each(*sizes, func(nodes int) string { return fmt.Sprint(nodes, " nodes") })...)
		for _, name := range *chosen {
			w := all[slices.Index(names, name)]
			var cells []string
			for _, nodes := range *sizes {
				costs, err := s.costs(ctx, w, nodes)
				if err != nil {
					return fmt.Errorf("%s on %d nodes: %w", w.name, nodes, err)
				}
				cells = append(cells, fmt.Sprintf("%.1f of %.1f", costs.busiest.median(), costs.total.median()))
			}
			r.row(w.title, cells...)
		}
		return r.save(*docs, "design/performance.md")
	}
}

// costs measures a workload on a new cluster.
func (s *shareRun) costs(ctx context.Context, w shareWorkload, nodes int) (costs nodeCosts, err error) {
	err = thunderdb(s.program, "RF=3", nodes, 3).run(ctx, func(c *cluster) error {
		for range s.rounds {
			if err := cmp.Or(s.measure(ctx, c, w, &costs), c.awaitIdle(ctx)); err != nil {
				return err
			}
		}
		return nil
	})
	return costs, err
}

// nodeCosts are the results of several runs of a workload.
type nodeCosts struct {
	total, busiest samples // microseconds of CPU per operation
}

// measure warms a cluster up, runs a workload, and adds the result to into.
func (s *shareRun) measure(ctx context.Context, c *cluster, w shareWorkload, into *nodeCosts) error {
	clients := s.clientsPerNode * c.nodes
	return withConnections(c, clients, c.nodes, connectRESP, func(all []*respClient) error {
		do := func(i int) error { return w.do(all[i]) }
		if _, _, err := repeat(ctx, clients, s.warmUp, do); err != nil {
			return err
		}
		before, err := c.cpuByNode()
		if err != nil {
			return err
		}
		_, calls, err := repeat(ctx, clients, s.length, do)
		if err != nil {
			return err
		}
		after, err := c.cpuByNode()
		if err != nil {
			return err
		}
		var total, busiest float64
		for i := range after {
			micros := (after[i] - before[i]) * 1e6 / calls
			total += micros
			busiest = max(busiest, micros)
		}
		into.total = append(into.total, total)
		into.busiest = append(into.busiest, busiest)
		return nil
	})
}
