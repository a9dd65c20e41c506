package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/pflag"
)

// scenario is a cluster, its data and the workloads to measure on it.
type scenario struct {
	name      string
	system    func(program string) *system
	keys      func() (unused, used []string)
	workloads []workload
}

func scenarios() []scenario {
	inMemory := func(replicas int) func(string) *system {
		return func(program string) *system { return thunderdb(program, "in memory", 3, replicas) }
	}
	usual := func() (unused, used []string) { return nil, keys(keyCount) }
	transactions := []workload{{name: "writes, two per MULTI", do: putInMulti, clients: connections, depth: 2}}
	return append([]scenario{
		{"memory, RF=3", inMemory(3), usual, workloads[:2]},
		{"memory, RF=1", inMemory(1), usual, []workload{workloads[pipelinedWrites]}},
		{"disk", onDisk, usual, []workload{workloads[writes], workloads[singleClient], workloads[pipelinedWrites]}},
		{"HTTP, disk", overHTTP, usual, workloads[:2]},
		{"transactions, memory", inMemory(3), usual, transactions},
		{"transactions, disk", onDisk, usual, transactions},
	}, diskScenarios()...)
}

// putInMulti writes keys in one transaction. The client must speak the Redis protocol.
func putInMulti(c client, _ context.Context, keys []string) error { //nolint:revive // It is an operation, like client.put.
	var writes []args
	for _, key := range keys {
		writes = append(writes, args{"SET", key, valueOf(key)})
	}
	return c.(*respClient).pipeline(inMulti(writes)...)
}

// release compares reads, writes and transactions with those of an earlier build. Both run at once and take turns.
// It only prints its results, because the manual describes the current build.
type release struct {
	*report
	rounds int
	length time.Duration // of one measurement
}

func releaseCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	var r release
	program := programFlag(flags)
	before := flags.String("before", "", "the earlier `binary` (required)")
	only := flags.String("only", "", "a `regexp` that selects rows, as \"scenario: workload\"")
	flags.IntVar(&r.rounds, "rounds", 3, "measurements per figure")
	flags.DurationVar(&r.length, "time", 3*time.Second, "the length of one measurement; writes on disk take five times as long")
	return func(ctx context.Context, out *report) error {
		chosen, err := regexp.Compile(*only)
		switch {
		case err != nil:
			return fmt.Errorf("--only: %w", err)
		case *before == "":
			return errors.New("--before is required")
		case r.rounds < 1 || r.length <= 0:
			return errors.New("--rounds and --time must be above 0")
		}
		r.report = out
		r.table("", "", "workload", "thousands/s", "release", "ratio", "CPU per request (µs)", "CPU ratio")
		for _, s := range scenarios() {
			s.workloads = slices.DeleteFunc(slices.Clone(s.workloads), func(w workload) bool { return !chosen.MatchString(s.name + ": " + w.name) })
			if len(s.workloads) == 0 {
				continue
			}
			builds := []*system{s.system(*program), s.system(*before).variant(", before", nil)}
			if err := runAll(ctx, builds, func(sides []*cluster) error { return r.compare(ctx, s, sides) }); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
		return nil
	}
}

func (r *release) compare(ctx context.Context, s scenario, sides []*cluster) error {
	unused, used := s.keys()
	shares := slices.Repeat([][]string{used}, sides[0].nodes)
	if err := loadAndWarm(ctx, sides, unused, shares, r.length); err != nil {
		return err
	}
	for _, w := range s.workloads {
		results, err := takeTurns(ctx, sides, [2][][]string{shares, shares}, w, r.rounds, r.length)
		if err != nil {
			return err
		}
		now, before := results[0], results[1]
		rates := fmt.Sprintf("%.1f | %.1f", now.rates.median(), before.rates.median())
		cpu := fmt.Sprintf("%.1f | %.2f", now.micros.median(), now.micros.over(before.micros).median())
		r.row(s.name, w.name, rates, now.rates.over(before.rates).ratio(), cpu)
	}
	for _, c := range sides {
		_, resident, err := c.usage()
		if err != nil {
			return err
		}
		log.Printf("%s: the largest node has %d MiB resident", c.name, resident>>20)
	}
	return nil
}

// loadAndWarm loads one or two clusters at once, with the keys in use last, and then warms their caches.
func loadAndWarm(ctx context.Context, sides []*cluster, unused []string, shares [][]string, length time.Duration) error {
	all := slices.Concat(unused, shares[0])
	if err := parallel(len(sides), func(i int) error { return cmp.Or(sides[i].fill(ctx, all), sides[i].awaitIdle(ctx)) }); err != nil {
		return err
	}
	_, err := takeTurns(ctx, sides, [2][][]string{shares, shares}, workloads[pipelinedReads], 2, length)
	return err
}
