package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/pflag"

	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
)

// docs/design/scale.md states these.
const (
	// repairPeriod is the mean pause between a node's rounds of anti-entropy, which is random between 45 and 60 s.
	repairPeriod = 52500 * time.Millisecond
	idleWindow   = 4 * repairPeriod
	idleKeys     = 20_000 // enough that nearly every partition has one
)

// idleCommand measures the traffic and CPU time of idle clusters, including their repair.
func idleCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	sizes := flags.IntSlice("nodes", []int{5, 20, 40}, "the sizes of the clusters")
	docs := docsFlag(flags)
	return func(ctx context.Context, r *report) error {
		if os.Getenv(roleVariable) == roleHost {
			return serveHost()
		}
		return isolated(ctx, func() error { return measureIdle(ctx, r, *sizes, *docs) })
	}
}

func measureIdle(ctx context.Context, r *report, sizes []int, docs string) error {
	r.table("", "Nodes", "Traffic per node (KiB/s)", "CPU per node (% of a core)")
	for _, size := range sizes {
		var f fleet
		idle, err := f.idleCost(ctx, size)
		launch.Kill(f.processes...)
		if err != nil {
			return fmt.Errorf("%d nodes: %w", size, err)
		}
		nodeSeconds := float64(size) * idleWindow.Seconds()
		r.row(fmt.Sprint(size), fmt.Sprintf("%.1f", idle.bytes/1024/nodeSeconds), fmt.Sprintf("%.1f", 100*idle.cpu/nodeSeconds))
	}
	return r.save(docs, "design/scale.md")
}

// idleCost starts a cluster, and returns what it uses in idleWindow.
func (f *fleet) idleCost(ctx context.Context, size int) (cost, error) {
	if err := f.start(ctx, size); err != nil {
		return cost{}, err
	}
	db, err := thunder.New(f.nodes[0].HTTP)
	if err != nil {
		return cost{}, err
	}
	defer db.Close()
	if err := new(keyspace).load(ctx, db, idleKeys); err != nil {
		return cost{}, fmt.Errorf("load the keys: %w", err)
	}
	// Nodes that start together also repair together, so the window begins and ends between two rounds.
	if err := launch.Sleep(ctx, repairPeriod/2); err != nil {
		return cost{}, err
	}
	return f.costOf(func() error { return launch.Sleep(ctx, idleWindow) })
}
