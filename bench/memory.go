package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// memoryCommand loads a million records into a memory node and into Redis, and measures them once they have been idle.
func memoryCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	program := programFlag(flags)
	docs := docsFlag(flags)
	idle := flags.Duration("time", time.Minute, "the time between the load and the measurement")
	return func(ctx context.Context, r *report) error {
		systems := []*system{thunderdb(*program, "one node", 1, 1), redisServer("one node")}
		if err := runAll(ctx, systems, func(clusters []*cluster) error { return measureMemory(ctx, r, clusters, *idle) }); err != nil {
			return err
		}
		return r.save(*docs, "design/benchmarks.md")
	}
}

func measureMemory(ctx context.Context, r *report, clusters []*cluster, idle time.Duration) error {
	all := keys(million)
	var empty []int
	for _, c := range clusters {
		_, resident, err := c.usage()
		if err := cmp.Or(err, c.fill(ctx, all)); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		empty = append(empty, resident)
	}
	if err := launch.Sleep(ctx, idle); err != nil {
		return err
	}
	r.table("", "", "MB, empty", "MB, a million records", "bytes per record")
	for i, c := range clusters {
		_, full, err := c.usage()
		if err != nil {
			return err
		}
		r.row(c.name, fmt.Sprintf("%d | %d | %d", empty[i]/1e6, full/1e6, (full-empty[i])/million))
	}
	return nil
}
