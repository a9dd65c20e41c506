package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/kv"
)

// scenario is a cluster and its data, on which two builds are compared.
type scenario struct {
	name      string
	system    func(program string) *system
	keys      func() (unused, used []string)
	workloads []workload
}

// smallNode is the memory of a node whose data is ten times as large.
const smallNode = 256 << 20

func scenarios() []scenario {
	inMemory := func(replicas int) func(string) *system {
		return func(program string) *system { return thunderdb(program, "in memory", 3, replicas) }
	}
	smallCache := func(program string) *system {
		return thunderdb(program, "small cache", 3, 3, "--store", "disk:DIR", "--disk-cache", "192MiB")
	}
	smallMemory := func(program string) *system {
		s := onDisk(program)
		s.memoryLimit = smallNode
		s.load = loadInStoredOrder
		return s
	}
	usual := func() (unused, used []string) { return nil, keys(keyCount) }
	aThirdUsed := func() (unused, used []string) {
		all := keys(3 * million)
		return all[million:], all[:million]
	}
	tenTimesMemory := func() (unused, used []string) {
		return nil, each(keys(10*smallNode/largeValueSize), func(key string) string { return largePrefix + key })
	}
	return []scenario{
		{"memory, RF=3", inMemory(3), usual, workloads[:2]},
		{"memory, RF=1", inMemory(1), usual, []workload{workloads[pipelinedWrites]}},
		{"disk", onDisk, usual, []workload{workloads[writes], workloads[singleClient]}},
		{"disk, 3M keys", smallCache, aThirdUsed, workloads[:4]},
		{"disk, ten times the memory", smallMemory, tenTimesMemory, workloads[:2]},
	}
}

// release compares plain reads and writes with those of an earlier build. Both run at once and take turns.
type release struct {
	*report
	rounds int
	length time.Duration // of one measurement
}

func releaseCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	var r release
	program, docs := programFlag(flags), docsFlag(flags)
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
		case *docs != "" && *only != "":
			return errors.New("--docs needs a full run, without --only")
		}
		r.report = out
		r.section = " of release"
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
		return r.save(*docs, "benchmarks.md")
	}
}

func (r *release) compare(ctx context.Context, s scenario, sides []*cluster) error {
	unused, used := s.keys()
	shares := slices.Repeat([][]string{used}, sides[0].nodes)
	if err := r.prepare(ctx, sides, unused, shares); err != nil {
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

// prepare loads both clusters at once, with the keys in use last, and then warms their caches.
func (r *release) prepare(ctx context.Context, sides []*cluster, unused []string, shares [][]string) error {
	all := slices.Concat(unused, shares[0])
	if err := parallel(len(sides), func(i int) error { return cmp.Or(sides[i].fill(ctx, all), sides[i].awaitIdle(ctx)) }); err != nil {
		return err
	}
	_, err := takeTurns(ctx, sides, [2][][]string{shares, shares}, workloads[pipelinedReads], 2, r.length)
	return err
}

// loadInStoredOrder is a load function for much data. It writes the keys in the order in which a disk store
// keeps them, so that compactions need not rewrite them.
func loadInStoredOrder(ctx context.Context, c *cluster, keys []string) (time.Duration, error) {
	began := time.Now()
	partitions := make([][]string, kv.DefaultPartitions)
	for _, key := range keys {
		p := kv.Partition([]byte(key), len(partitions))
		partitions[p] = append(partitions[p], key)
	}
	var taken atomic.Int64
	err := c.eachClient(c.nodes, c.nodes, func(_ int, to client) error {
		for p := int(taken.Add(1)) - 1; p < len(partitions); p = int(taken.Add(1)) - 1 {
			if err := cmp.Or(to.put(ctx, partitions[p]), ctx.Err()); err != nil {
				return err
			}
		}
		return nil
	})
	return time.Since(began), err
}
