package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// The tables of plain reads and writes: throughput, CPU time and latency.

const keyCount = 100_000

// The indexes of workloads.
const (
	reads = iota
	writes
	pipelinedReads
	pipelinedWrites
	singleClient
)

var workloads = [...]workload{
	reads:           {"reads", client.get, connections, 1, false},
	writes:          {"writes", client.put, connections, 1, true},
	pipelinedReads:  {"reads, pipeline 16", client.get, connections, 16, false},
	pipelinedWrites: {"writes, pipeline 16", client.put, connections, 16, true},
	singleClient:    {"writes, 1 client", client.put, 1, 1, false},
}

// requests measures reads and writes on each system in turn.
func (p *peers) requests(ctx context.Context) error {
	systems := []*system{redisServer("one node"), thunderdb(p.program, "RF=3", 3, 3), onDisk(p.program)}
	return runAll(ctx, systems, func(clusters []*cluster) error {
		var sides []side
		for _, c := range clusters {
			shares, err := c.prepare(ctx, keys(keyCount))
			if err := cmp.Or(err, c.awaitIdle(ctx)); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			sides = append(sides, side{c, shares, workloads[reads]}, side{c, shares, workloads[writes]})
		}
		results, err := alternate(ctx, sides, p.rounds, p.length)
		if err != nil {
			return err
		}
		p.table("", "", "reads", "writes", "CPU per read", "CPU per write")
		for i, c := range clusters {
			read := results[2*i]
			write := results[2*i+1]
			p.row(c.name, read.rates.spread(), write.rates.spread(), read.micros.spread(), write.micros.spread())
		}
		return nil
	})
}

// latency writes at fractions of each system's peak rate, with a new cluster for each fraction.
func (p *peers) latency(ctx context.Context) error {
	p.table("", "", "writes per second", "steady", "join", "crash")
	for _, s := range []*system{onDisk(p.program), etcd()} {
		peak, err := p.peakWrites(ctx, s)
		if err != nil {
			return err
		}
		for _, percent := range []float64{50, 80} {
			if err := s.run(ctx, func(c *cluster) error { return p.latencyAt(ctx, c, percent/100*peak, percent) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// peakWrites returns the writes per second of a saturated system.
func (p *peers) peakWrites(ctx context.Context, s *system) (rate float64, err error) {
	err = s.run(ctx, func(c *cluster) error {
		shares, err := c.prepare(ctx, keys(keyCount))
		if err != nil {
			return err
		}
		results, err := alternate(ctx, []side{{c, shares, workloads[writes]}}, p.rounds, p.length)
		if err != nil {
			return err
		}
		rate = 1000 * results[0].rates.median()
		return nil
	})
	return rate, err
}

func (p *peers) latencyAt(ctx context.Context, c *cluster, rate, percent float64) error {
	all := keys(keyCount)
	if err := c.fill(ctx, all); err != nil {
		return err
	}
	cells := []string{fmt.Sprintf("%.0f (%.0f %%)", rate, percent)}
	for _, event := range []struct {
		name  string
		cause func() error
	}{
		{"steady", func() error { return nil }},
		{"join", func() error { return c.join(ctx, c) }},
		{"crash", c.processes[c.nodes-1].Process.Kill},
	} {
		if err := await(ctx, func() error { return c.form(ctx, c) }); err != nil { // the last event is over
			return err
		}
		caused := make(chan error, 1)
		time.AfterFunc(2*connectTime, func() { caused <- event.cause() })
		took, err := c.pace(ctx, all, rate, 2*p.length)
		if err := errors.Join(err, <-caused); err != nil {
			return fmt.Errorf("%s: %w", event.name, err)
		}
		cells = append(cells, fmt.Sprintf("%.0f", took.quantile(0.99)))
	}
	p.row(c.name, cells...)
	return nil
}
