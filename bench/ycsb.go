package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strings"

	ycsbmeasurement "github.com/pingcap/go-ycsb/pkg/measurement"
	"github.com/spf13/pflag"
)

// ycsbSide is a system in the comparison, with the client that it is used through.
type ycsbSide struct {
	name   string
	system *system
	dial   func(c *cluster, node int) (rowStore, error)
}

// ycsbSides returns two pairs. Each has ThunderDB, and then the system that it is compared with.
func ycsbSides(program string) []ycsbSide {
	sides := []ycsbSide{
		{"ThunderDB", onDisk(program), dialGoRows},
		{"etcd", etcd(), dialEtcdRows},
		{"ThunderDB, Redis protocol", onDisk(program), dialRESPRows},
		{"Redis", syncedRedis(), dialRESPRows},
	}
	for _, s := range sides {
		s.system.staysEmpty = true
	}
	sides[1].system.prefix = []string{"env", fmt.Sprint("ETCD_QUOTA_BACKEND_BYTES=", int64(64<<30))}
	return sides
}

// ycsbResult is a row of the tables.
type ycsbResult struct {
	name   string
	bySide []ycsbTurns // It omits the sides that cannot run the workload.
}

// ycsbCommand runs the core workloads of the Yahoo! Cloud Serving Benchmark. It fails if any operation does.
func ycsbCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	count := flags.Int("records", 100_000, "the number of records")
	threads := flags.Int("threads", commandClients, "the number of operations in flight")
	return peersCommand(func(p *peers, ctx context.Context) error {
		if *threads < 1 || *count < max(maxScanLength, p.rounds) {
			return errors.New("want at least 1 for --threads, and at least 100 and --rounds for --records")
		}
		ycsbmeasurement.EnableWarmUp(true) // This turns off go-ycsb's own histograms, which share a lock.
		sides := ycsbSides(p.program)
		return runAll(ctx, each(sides, func(s ycsbSide) *system { return s.system }), func(clusters []*cluster) error {
			var runners []*ycsbRunner
			for i, c := range clusters {
				runners = append(runners, &ycsbRunner{side: sides[i], cluster: c, threads: *threads, records: *count})
			}
			results, err := p.ycsbResults(ctx, runners)
			if err != nil {
				return err
			}
			p.printYCSBRates(results)
			p.printYCSBCosts(sides, results)
			return nil
		})
	}, 3)(flags)
}

func (p *peers) ycsbResults(ctx context.Context, runners []*ycsbRunner) ([]ycsbResult, error) {
	load, err := p.ycsbRow(runners, ycsbLoad, func(r *ycsbRunner, round int) error { return r.load(ctx, round, p.rounds) })
	if err != nil {
		return nil, err
	}
	results := []ycsbResult{load}
	for _, w := range ycsbWorkloads {
		able := runners
		if w.scan > 0 {
			able = runners[:2] // The Redis protocol has no sorted scan.
		}
		result, err := p.ycsbRow(able, w, func(r *ycsbRunner, _ int) error { return r.run(ctx, p.length) })
		if err != nil {
			return nil, err
		}
		results = append(results, result)
	}
	return results, nil
}

// ycsbRow lets the runners take turns at a workload.
func (p *peers) ycsbRow(runners []*ycsbRunner, w ycsbWorkload, turn func(r *ycsbRunner, round int) error) (ycsbResult, error) {
	log.Print(w.name)
	for _, r := range runners {
		if err := r.begin(w); err != nil {
			return ycsbResult{}, err
		}
	}
	for round := range p.rounds {
		for _, i := range turnOrder(round, len(runners)) {
			if err := turn(runners[i], round); err != nil {
				return ycsbResult{}, fmt.Errorf("%s: %s: %w", runners[i].side.name, w.name, err)
			}
		}
	}
	return ycsbResult{w.name, each(runners, func(r *ycsbRunner) ycsbTurns { return r.turns })}, nil
}

func (p *peers) printYCSBRates(results []ycsbResult) {
	p.table("", "", "ThunderDB", "etcd", "ratio to etcd", "ThunderDB, Redis protocol", "Redis", "ratio to Redis")
	for _, result := range results {
		cells := []string{"–", "–", "–", "–", "–", "–"}
		for pair := range len(result.bySide) / 2 {
			ours := result.bySide[2*pair].rates
			theirs := result.bySide[2*pair+1].rates
			copy(cells[3*pair:], []string{ours.spread(), theirs.spread(), ours.over(theirs).ratio()})
		}
		p.row(result.name, cells...)
	}
}

func (p *peers) printYCSBCosts(sides []ycsbSide, results []ycsbResult) {
	p.printf("\n")
	p.table("", "CPU of nodes + clients", each(sides, func(s ycsbSide) string { return s.name })...)
	for _, result := range results {
		cells := each(sides, func(ycsbSide) string { return "–" })
		for i, turns := range result.bySide {
			cells[i] = fmt.Sprintf("%.0f + %.0f", turns.nodeMicros.median(), turns.clientMicros.median())
		}
		letter, _, _ := strings.Cut(result.name, ":")
		p.row(letter, cells...)
	}
}
