package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/pflag"
)

// traffic measures skewed keys and mixed requests on three disk nodes. Each workload takes turns with its baseline.
type traffic struct {
	*report
	rounds int
	length time.Duration // of one measurement
}

func trafficCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	var t traffic
	program, docs := programFlag(flags), docsFlag(flags)
	only := flags.String("only", "", "a `regexp` that selects rows")
	flags.IntVar(&t.rounds, "rounds", 3, "measurements per figure")
	flags.DurationVar(&t.length, "time", 2*time.Second, "the length of one measurement")
	return func(ctx context.Context, r *report) error {
		chosen, err := regexp.Compile(*only)
		switch {
		case err != nil:
			return fmt.Errorf("--only: %w", err)
		case t.rounds < 1 || t.length <= 0:
			return errors.New("--rounds and --time must be above 0")
		case *docs != "" && *only != "":
			return errors.New("--docs needs a full run, without --only")
		}
		groups := selectTraffic(trafficGroups(*program), chosen)
		if len(groups) == 0 {
			return errors.New("--only matches no row")
		}
		t.report = r
		t.section = " of traffic"
		t.table("", "", "thousands/s", "CPU per request (µs)", "baseline", "its thousands/s", "its CPU (µs)", "ratio")
		for _, g := range groups {
			if len(installed(slices.Clone(g.systems)...)) < len(g.systems) {
				if *docs != "" {
					return errors.New("--docs needs a full run, but a system is not installed")
				}
				continue
			}
			if err := runAll(ctx, g.systems, func(clusters []*cluster) error { return t.measure(ctx, g, clusters) }); err != nil {
				return err
			}
		}
		return t.save(*docs, "design/benchmarks.md")
	}
}

// selectTraffic returns the groups with only the chosen rows, and omits those that have none.
func selectTraffic(all []trafficGroup, chosen *regexp.Regexp) (groups []trafficGroup) {
	for _, g := range all {
		g.rows = slices.DeleteFunc(g.rows, func(row trafficRow) bool { return !chosen.MatchString(row.own.name) })
		if len(g.rows) > 0 {
			groups = append(groups, g)
		}
	}
	return groups
}

func (t *traffic) measure(ctx context.Context, g trafficGroup, clusters []*cluster) error {
	var shares [][]string // Any node serves any key, so they are the same in all clusters.
	for _, c := range clusters {
		var err error
		if shares, err = c.prepare(ctx, g.records); err == nil && g.prepare != nil {
			err = g.prepare(c)
		}
		if err := cmp.Or(err, c.awaitIdle(ctx)); err != nil {
			return fmt.Errorf("load %s: %w", c.name, err)
		}
	}
	ours, other := clusters[0], clusters[len(clusters)-1]
	for _, row := range g.rows {
		results, err := alternate(ctx, []side{{ours, shares, row.own}, {other, shares, row.baseline}}, t.rounds, t.length)
		if err != nil {
			return err
		}
		baseline := row.baseline.name
		if other != ours {
			baseline = other.program
		}
		own, base := results[0], results[1]
		t.row(row.own.name, own.cells(), baseline, base.cells(), own.rates.over(base.rates).ratio())
	}
	return nil
}

// cells formats the median rate and the median CPU time as two cells of a table.
func (t throughput) cells() string {
	return fmt.Sprintf("%.1f | %.0f", t.rates.median(), t.micros.median())
}
