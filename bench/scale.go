package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/pflag"

	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
)

// docs/design/scale.md states these.
const (
	// settleTime is how long work continues after a rebalance: gossip, deleting moved data, and repair.
	settleTime = 5 * time.Second
	idleTime   = 10 * time.Second // It measures the background work that is subtracted from a join.
	observers  = 5                // the nodes that are asked for /v1/cluster
	startBatch = 10               // the nodes that start together
)

// scaleFigures are the columns of the table, in the order of fleet.measure, with their cells in the chart.
var scaleFigures = []struct {
	title       string
	column, row int
}{
	{"Join: time until ready (s)", 0, 0}, {"Join: CPU, all nodes (s)", 1, 0}, {"Join: traffic, all nodes (MiB)", 2, 0},
	{"Failure detection (s)", 0, 1}, {"/v1/cluster latency (ms)", 1, 1},
}

// scaleCommand measures clusters of 5 to 100 nodes on this machine.
func scaleCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	sizes := flags.IntSlice("nodes", []int{5, 10, 20, 40, 70, 100}, "the sizes of the clusters")
	docs := docsFlag(flags)
	profiles := flags.String("profiles", "", "a `directory` for CPU profiles of the joins")
	return func(ctx context.Context, r *report) error {
		switch {
		case slices.Min(*sizes) < observers:
			return fmt.Errorf("--nodes: want at least %d", observers)
		case os.Getenv(roleVariable) == roleHost:
			return serveHost()
		}
		return isolated(ctx, func() error { return measureScale(ctx, r, *sizes, *docs, *profiles) })
	}
}

func measureScale(ctx context.Context, r *report, sizes []int, docs, profiles string) error {
	columns := []string{"Processes"}
	for _, figure := range scaleFigures {
		columns = append(columns, figure.title)
	}
	r.table("", "Nodes", columns...)
	var results [][]float64
	for _, size := range sizes {
		var f fleet
		figures, err := f.measure(ctx, size, profiles)
		launch.Kill(f.processes...)
		if err != nil {
			return fmt.Errorf("%d nodes: %w", size, err)
		}
		r.row(fmt.Sprint(size, " | ", len(f.hosts)), each(figures, func(v float64) string { return fmt.Sprintf("%.1f", v) })...)
		results = append(results, figures)
	}
	var c chart
	for i, figure := range scaleFigures {
		c.curve(figure.column, figure.row, figure.title, "nodes",
			each(sizes, func(n int) float64 { return float64(n) }), series{blue, each(results, func(all []float64) float64 { return all[i] })})
	}
	r.images["scale.svg"] = c.svg(720, 380)
	return r.save(docs, "design/scale.md")
}

// measure starts a cluster and returns its scaleFigures. If profiles names a directory, that gets a
// profile of the first process during the join.
func (f *fleet) measure(ctx context.Context, size int, profiles string) ([]float64, error) {
	if err := f.start(ctx, size); err != nil {
		return nil, err
	}
	time.Sleep(settleTime)
	idle, err := f.costOf(func() error { return launch.Sleep(ctx, idleTime) })
	if err != nil {
		return nil, fmt.Errorf("idle: %w", err)
	}
	status, err := f.statusLatency(ctx)
	if err != nil {
		return nil, fmt.Errorf("status: %w", err)
	}
	if profiles != "" {
		if err := f.hosts[0].Call("Host.Profile", filepath.Join(profiles, fmt.Sprintf("join%d.pprof", size)), nil); err != nil {
			return nil, fmt.Errorf("start the profile: %w", err)
		}
	}
	var ready time.Duration
	began := time.Now()
	join, err := f.costOf(func() error {
		if err := f.add(1); err != nil {
			return err
		}
		ready = time.Since(began)
		return cmp.Or(f.awaitOK(ctx), launch.Sleep(ctx, settleTime))
	})
	idlePeriods := time.Since(began).Seconds() / idleTime.Seconds()
	join = cost{join.cpu - idlePeriods*idle.cpu, join.bytes - idlePeriods*idle.bytes}
	if err := cmp.Or(err, f.hosts[0].Call("Host.Profile", "", nil)); err != nil {
		return nil, fmt.Errorf("join: %w", err)
	}
	detection, err := f.detectFailure(ctx)
	return []float64{ready.Seconds(), join.cpu, join.bytes / mib, detection.Seconds(), status}, err
}

// statusLatency returns the median milliseconds of /v1/cluster. Each observer is asked once, because
// it caches the other nodes' answers for a second.
func (f *fleet) statusLatency(ctx context.Context) (float64, error) {
	var took samples
	for _, n := range f.nodes[:observers] {
		began := time.Now()
		if err := n.await(ctx, func(*thunder.Cluster) bool { return true }); err != nil {
			return 0, err
		}
		took = append(took, 1000*time.Since(began).Seconds())
		time.Sleep(time.Second / observers) // so that not all coincide with the nodes' periodic work
	}
	return took.median(), nil
}

// detectFailure isolates the last node, and returns the time until all observers report it as down.
func (f *fleet) detectFailure(ctx context.Context) (time.Duration, error) {
	last := len(f.nodes) - 1
	began := time.Now()
	err := f.hostOf(last).Call("Host.Isolate", f.nodes[last].Name, nil)
	down := func(m thunder.Member) bool { return m.Name == f.nodes[last].Name && m.Status == "down" }
	for i := 0; i < observers && err == nil; i++ {
		err = f.nodes[i].await(ctx, func(s *thunder.Cluster) bool { return slices.ContainsFunc(s.Members, down) })
	}
	return time.Since(began), err
}
