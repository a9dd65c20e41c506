package main

import (
	"context"
	"fmt"
	"log"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// samples are measurements of one thing.
type samples []float64

// quantile returns the sample that a part q of them is below.
func (s samples) quantile(q float64) float64 {
	return slices.Sorted(slices.Values(s))[min(len(s)-1, int(q*float64(len(s))))]
}

// row is what was measured of a system.
type row struct {
	*system
	version   string
	rates     [len(workloads)]samples // requests a second
	micros    [len(workloads)]samples // of processor for one
	loads     samples                 // seconds for a million records
	resident  [2]int                  // bytes without records, and with a million
	latencies []latency
}

// latency is how long writes took at a fixed rate.
type latency struct {
	when       string
	part, rate float64 // of the greatest rate; writes a second
	took       samples // milliseconds
	failed     int64
}

// measure adds one sample of each workload, and one of a load.
func (r *row) measure(ctx context.Context, length time.Duration) error {
	c, err := r.open(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	count := keyCount
	if r.cold {
		count = coldKeyCount
	}
	all := keys(count + million)
	shares, err := c.prepare(ctx, all[:count])
	if err != nil {
		return err
	}
	for i, w := range workloads {
		if w.depth > 1 && !r.pipelines || w.clients > connections && r.fewClients {
			continue
		}
		rate, micros, err := c.saturate(ctx, shares, w, length)
		if err != nil {
			return err
		}
		r.rates[i], r.micros[i] = append(r.rates[i], rate), append(r.micros[i], micros)
	}
	if r.load == nil || r.cold {
		return nil
	}
	took, err := r.load(ctx, c, all[count:])
	r.loads = append(r.loads, took.Seconds())
	return err
}

// measureMemory loads a million records into each single node, and looks a minute later.
func measureMemory(ctx context.Context, rows []*row) error {
	log.Print("memory")
	all, clusters := keys(million), map[*row]*cluster{}
	for _, r := range rows {
		if r.nodes > 1 {
			continue
		}
		c, err := r.open(ctx)
		if err != nil {
			return err
		}
		defer c.close()
		clusters[r] = c
		if _, r.resident[0], err = c.usage(); err != nil {
			return err
		}
		if err := c.fill(ctx, all); err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}
	err := pause(ctx, time.Minute)
	for r, c := range clusters {
		if err == nil {
			_, r.resident[1], err = c.usage()
		}
	}
	return err
}

// measureLatency writes at parts of the greatest rate, with a new cluster for each.
func (r *row) measureLatency(ctx context.Context, length time.Duration) error {
	if r.join == nil {
		return nil
	}
	log.Printf("latency: %s", r.name)
	for _, part := range []float64{0.5, 0.8} {
		if err := r.latencyAt(ctx, part, length); err != nil {
			return err
		}
	}
	return nil
}

func (r *row) latencyAt(ctx context.Context, part float64, length time.Duration) error {
	c, err := r.open(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	all := keys(keyCount)
	if err := c.fill(ctx, all); err != nil {
		return err
	}
	for _, event := range []struct {
		name  string
		cause func() error
	}{
		{"steady", func() error { return nil }},
		{"join", func() error { return r.join(ctx, c) }},
		{"crash", c.processes[c.nodes-1].Process.Kill},
	} {
		if err := await(ctx, func() error { return r.form(ctx, c) }); err != nil { // the last one is over
			return err
		}
		l := latency{when: event.name, part: part, rate: part * r.rates[writes].quantile(0.5)}
		var group errgroup.Group
		group.Go(func() error {
			time.Sleep(2 * connecting)
			return event.cause()
		})
		group.Go(func() (err error) {
			l.took, l.failed, err = c.pace(ctx, all, l.rate, length)
			return err
		})
		if err := group.Wait(); err != nil {
			return fmt.Errorf("%s: %w", event.name, err)
		}
		r.latencies = append(r.latencies, l)
	}
	return nil
}
