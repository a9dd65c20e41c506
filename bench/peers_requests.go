package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/tool/launch"
)

// The tables of plain reads and writes: throughput, CPU time, loading, memory and latency.

const keyCount = 100_000

// The indexes of workloads.
const (
	reads = iota
	writes
	pipelinedReads
	pipelinedWrites
	singleClient
	manyClients
)

var workloads = [...]workload{
	reads:           {"reads", client.get, connections, 1, false},
	writes:          {"writes", client.put, connections, 1, true},
	pipelinedReads:  {"reads, pipeline 16", client.get, connections, 16, false},
	pipelinedWrites: {"writes, pipeline 16", client.put, connections, 16, true},
	singleClient:    {"writes, 1 client", client.put, 1, 1, false},
	manyClients:     {"writes, 1,000 clients", client.put, 1000, 1, false},
}

type requestRow struct {
	*system
	results [len(workloads)]throughput
	loading time.Duration // of a million records; 0 if the system has no bulk load
}

func (p *peers) requests(ctx context.Context) error {
	var rows []*requestRow
	var names, versions []string
	for _, s := range p.systems() {
		rows = append(rows, &requestRow{system: s})
		names = append(names, s.name)
		if v := filepath.Base(s.program) + " " + s.version; !slices.Contains(versions, v) {
			versions = append(versions, v)
		}
	}
	if len(names) == 0 {
		return errors.New("--only matches no installed system")
	}
	systems := each(rows, func(row *requestRow) *system { return row.system })
	if err := runAll(ctx, systems, func(clusters []*cluster) error { return p.measureRequests(ctx, clusters, rows) }); err != nil {
		return err
	}
	p.printf("Figures are medians of %d runs of %s, or %s for writes on disk by 100 clients, with minimum and maximum.\n%s.\n",
		p.rounds, p.length, longFactor*p.length, strings.Join(versions, ", "))
	p.workloadTable(rows, "Throughput (thousands of requests/s)", func(t throughput) samples { return t.rates })
	p.printf("\n![Reads per second](../images/reads.svg)\n![Writes per second](../images/writes.svg)\n")
	for _, w := range []int{reads, writes} {
		rates := each(rows, func(row *requestRow) float64 { return row.results[w].rates.median() })
		p.images[workloads[w].name+".svg"] = barChart("thousands of "+workloads[w].name+" per second", names, rates)
	}
	p.workloadTable(rows, "CPU per request, all nodes (µs)", func(t throughput) samples { return t.micros })
	p.table("Loading a million records, one run", "", "seconds")
	for _, row := range rows {
		if row.loading > 0 {
			p.row(row.name, fmt.Sprintf("%.1f", row.loading.Seconds()))
		}
	}
	return nil
}

func (p *peers) workloadTable(rows []*requestRow, title string, of func(throughput) samples) {
	p.table(title, "", each(workloads[:], func(w workload) string { return w.name })...)
	for _, row := range rows {
		p.row(row.name, each(row.results[:], func(t throughput) string { return of(t).spread() })...)
	}
}

// measureRequests fills in the row of each cluster. The clusters take turns.
func (p *peers) measureRequests(ctx context.Context, clusters []*cluster, rows []*requestRow) (err error) {
	all := keys(keyCount + million)
	shares := make([][][]string, len(clusters))
	for i, c := range clusters {
		if shares[i], err = c.prepare(ctx, all[:keyCount]); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	for round := range p.rounds {
		for i, c := range clusters {
			log.Printf("round %d of %d: %s", round+1, p.rounds, c.name)
			if err := rows[i].measure(ctx, c, shares[i], p.length); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
	}
	for i, c := range clusters {
		if c.load == nil {
			continue
		}
		rows[i].loading, err = c.load(ctx, c, all[keyCount:])
		if err := cmp.Or(err, c.awaitIdle(ctx)); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	return nil
}

// measure adds one sample of each workload that the system supports.
func (r *requestRow) measure(ctx context.Context, c *cluster, shares [][]string, length time.Duration) error {
	for i, w := range workloads {
		if w.depth > 1 && !r.pipelines || w.clients > connections && r.fewClients {
			continue
		}
		if err := c.saturate(ctx, shares, w, length, &r.results[i]); err != nil {
			return err
		}
	}
	return c.awaitIdle(ctx)
}

// memory loads a million records into each single node, and measures it a minute later.
func (p *peers) memory(ctx context.Context) error {
	single, all := slices.DeleteFunc(p.systems(), func(s *system) bool { return s.nodes > 1 }), keys(million)
	p.table("Resident memory, one minute after loading", "", "MB, empty", "MB, a million records", "bytes per record")
	return runAll(ctx, single, func(clusters []*cluster) (err error) {
		empty := make([]int, len(clusters))
		for i, c := range clusters {
			_, empty[i], err = c.usage()
			if err := cmp.Or(err, c.fill(ctx, all)); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
		err = launch.Sleep(ctx, time.Minute)
		for i := 0; i < len(clusters) && err == nil; i++ {
			var full int
			_, full, err = clusters[i].usage()
			p.row(clusters[i].name, fmt.Sprintf("%d | %d | %d", empty[i]/1e6, full/1e6, (full-empty[i])/million))
		}
		return err
	})
}

// latency writes at fractions of each system's peak rate, with a new cluster for each fraction.
func (p *peers) latency(ctx context.Context) error {
	p.table("Write latency at a fixed rate, one run (ms)", "", "writes per second", "event", "p50", "p99", "max", "retries")
	for _, s := range p.systems() {
		if s.join == nil {
			continue
		}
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
		took, retries, err := c.pace(ctx, all, rate, 2*p.length)
		if err := errors.Join(err, <-caused); err != nil {
			return fmt.Errorf("%s: %w", event.name, err)
		}
		p.row(c.name, fmt.Sprintf("%.0f (%.0f %%) | %s | %.1f | %.0f | %.0f | %d",
			rate, percent, event.name, took.median(), took.quantile(0.99), took.quantile(1), retries))
	}
	return nil
}
