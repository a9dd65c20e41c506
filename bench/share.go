package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/pflag"
)

// shareRun holds the settings of the share subcommand.
type shareRun struct {
	program, baseline string
	clients, rounds   int
	warmUp, length    time.Duration
}

// shareCommand measures how evenly workloads spread over the nodes. On a machine with few cores, that shows
// whether throughput could grow with the cluster.
func shareCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	var s shareRun
	all := shareWorkloads()
	names := each(all, func(w shareWorkload) string { return w.name })
	program, docs := programFlag(flags), docsFlag(flags)
	chosen := flags.StringSlice("workloads", names, "the workloads to run")
	sizes := flags.IntSlice("nodes", []int{3, 6, 9}, "cluster sizes")
	flags.StringVar(&s.baseline, "baseline", "", "another `binary`, which takes turns with the first; adds ratios to it")
	flags.IntVar(&s.clients, "clients", 200, "connections, spread over all nodes")
	flags.IntVar(&s.rounds, "rounds", 3, "measurements per figure")
	flags.DurationVar(&s.warmUp, "warm-up", 2*time.Second, "the load before each measurement")
	flags.DurationVar(&s.length, "time", 3*time.Second, "the length of one measurement")
	return func(ctx context.Context, r *report) error {
		switch {
		case len(*chosen) == 0 || slices.ContainsFunc(*chosen, func(name string) bool { return !slices.Contains(names, name) }):
			return fmt.Errorf("--workloads must be among %v", names)
		case s.clients < 1 || s.rounds < 1 || s.length <= 0 || slices.Min(*sizes) < 1:
			return errors.New("--clients, --rounds, --time and --nodes must be above 0")
		case *docs != "" && slices.ContainsFunc([]string{"workloads", "clients", "baseline"}, flags.Changed):
			return errors.New("--docs needs a full run, without --workloads, --clients or --baseline")
		}
		s.program, r.section = *program, " of share"
		columns := []string{"Nodes", "Operations per second", "CPU per operation, all nodes (µs)", "Busiest node (µs)", "Its share", "Share × nodes"}
		if s.baseline != "" {
			columns = append(columns, "CPU per operation ÷ baseline", "Throughput ÷ baseline")
		}
		r.table("", "Workload", columns...)
		for _, name := range *chosen {
			w := all[slices.Index(names, name)]
			for _, nodes := range *sizes {
				cells, err := s.row(ctx, w, nodes)
				if err != nil {
					return fmt.Errorf("%s on %d nodes: %w", w.name, nodes, err)
				}
				r.row(w.title, cells...)
			}
		}
		return r.save(*docs, "design/performance.md")
	}
}

// row measures a workload on new clusters, and returns the medians.
func (s *shareRun) row(ctx context.Context, w shareWorkload, nodes int) ([]string, error) {
	systems := []*system{thunderdb(s.program, "measured", nodes, 3)}
	if s.baseline != "" {
		systems = append(systems, thunderdb(s.baseline, "baseline", nodes, 3))
	}
	costs := make([]nodeCosts, len(systems))
	if err := runAll(ctx, systems, func(sides []*cluster) error {
		for round := range s.rounds {
			for turn := range sides {
				side := (round + turn) % len(sides) // neither always goes first
				if err := cmp.Or(s.measure(ctx, sides[side], w, &costs[side]), sides[side].awaitIdle(ctx)); err != nil {
					return err
				}
			}
		}
		return nil
	}); err != nil {
		return nil, err
	}
	own := costs[0]
	share := own.busiest.over(own.total).median()
	cells := []string{
		strconv.Itoa(nodes), fmt.Sprintf("%.0f", own.rate.median()), fmt.Sprintf("%.1f", own.total.median()),
		fmt.Sprintf("%.1f", own.busiest.median()), fmt.Sprintf("%.0f %%", 100*share), fmt.Sprintf("%.2f", share*float64(nodes)),
	}
	for _, base := range costs[1:] {
		cells = append(cells, own.total.over(base.total).ratio(), own.rate.over(base.rate).ratio())
	}
	return cells, nil
}

// nodeCosts are the results of several runs of a workload.
type nodeCosts struct {
	rate           samples // operations per second
	total, busiest samples // microseconds of CPU per operation
}

// measure warms a cluster up, runs a workload, and adds the result to into.
func (s *shareRun) measure(ctx context.Context, c *cluster, w shareWorkload, into *nodeCosts) error {
	return withConnections(c, s.clients, c.nodes, connectRESP, func(all []*respClient) error {
		do := func(i int) error { return w.do(all[i]) }
		if _, _, err := repeat(ctx, s.clients, s.warmUp, do); err != nil {
			return err
		}
		before, err := c.cpuByNode()
		if err != nil {
			return err
		}
		rate, calls, err := repeat(ctx, s.clients, s.length, do)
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
			total, busiest = total+micros, max(busiest, micros)
		}
		into.rate, into.total, into.busiest = append(into.rate, rate), append(into.total, total), append(into.busiest, busiest)
		return nil
	})
}
