package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// latencyCommand measures the latency of writes during maintenance at a light load, and during failures at a heavy one.
func latencyCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	before := flags.StringArray("before", nil, "an earlier `binary` for the table of maintenance; may be repeated")
	only := flags.String("only", "", "a `regexp` that selects rows of the table of maintenance, and omits the other table")
	rate := flags.Float64("rate", applicationRate, "the application's requests per second in the table of maintenance")
	return peersCommand(func(p *peers, ctx context.Context) error {
		rows, err := regexp.Compile(*only)
		if err != nil {
			return fmt.Errorf("--only: %w", err)
		}
		if *rate <= 0 {
			return errors.New("--rate must be above 0")
		}
		if (*only != "" || flags.Changed("rate")) && flags.Changed("docs") {
			return errors.New("--docs needs a full run, without --only or --rate")
		}
		if err := p.latencyDuringMaintenance(ctx, *before, rows, *rate); err != nil || *only != "" {
			return err
		}
		p.printf("\n")
		return p.latencyNearPeak(ctx)
	}, 2)(flags)
}

// latencyNearPeak writes at fractions of each system's peak rate, with a new cluster for each fraction.
func (p *peers) latencyNearPeak(ctx context.Context) error {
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
		write := func(to client, _ int) error { return to.put(ctx, []string{pick(all)}) }
		took, err := c.pace(ctx, rate, write, func() error { return launch.Sleep(ctx, 2*p.length) })
		if err := errors.Join(err, <-caused); err != nil {
			return fmt.Errorf("%s: %w", event.name, err)
		}
		cells = append(cells, fmt.Sprintf("%.0f", took.quantile(0.99)))
	}
	p.row(c.name, cells...)
	return nil
}

// connectTime is how long clients have to connect before pace's first request is due.
const connectTime = 200 * time.Millisecond

// pace sends numbered requests at a fixed rate through all nodes but the last, for as long as event runs. It returns their
// latencies in milliseconds, by number. These count from when a request was due, to avoid coordinated omission (Tene,
// "How NOT to Measure Latency"). A request that fails is retried.
func (c *cluster) pace(ctx context.Context, rate float64, request func(to client, number int) error, event func() error) (samples, error) {
	began := time.Now().Add(connectTime)
	var ended atomic.Pointer[time.Time]
	eventErr := make(chan error, 1)
	time.AfterFunc(connectTime, func() {
		eventErr <- event()
		ended.Store(new(time.Now()))
	})

	var mu sync.Mutex // It guards took.
	var took samples
	next := func() (number int, due time.Time, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		number = len(took)
		due = began.Add(time.Duration(float64(number) / rate * float64(time.Second)))
		if end := ended.Load(); end != nil && due.After(*end) {
			return 0, due, false
		}
		took = append(took, 0)
		return number, due, true
	}
	err := c.eachClient(connections, c.nodes-1, func(_ int, to client) error {
		for number, due, ok := next(); ok && ctx.Err() == nil; number, due, ok = next() {
			time.Sleep(time.Until(due))
			for err := request(to, number); err != nil; err = request(to, number) {
				if time.Since(due) > time.Minute || ctx.Err() != nil {
					return err
				}
			}
			mu.Lock()
			took[number] = time.Since(due).Seconds() * 1000
			mu.Unlock()
		}
		return ctx.Err()
	})
	return took, errors.Join(err, <-eventErr)
}
