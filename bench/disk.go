package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"
)

// smallNode is the memory of a node whose data is ten times as large.
const smallNode = 256 << 20

// diskScenarios have more data than their caches hold.
func diskScenarios() []scenario {
	smallCache := func(program string) *system {
		return thunderdb(program, "small cache", 3, 3, "--store", "disk:DIR", "--disk-cache", "192MiB")
	}
	aThirdUsed := func() (unused, used []string) {
		all := keys(3 * million)
		return all[million:], all[:million]
	}
	return []scenario{
		{"disk, 3M keys", smallCache, aThirdUsed, workloads[:4]},
		beyondMemory(),
	}
}

func beyondMemory() scenario {
	smallMemory := func(program string) *system {
		s := onDisk(program)
		s.memoryLimit = smallNode
		s.load = loadInStoredOrder
		return s
	}
	tenTimesMemory := func() (unused, used []string) {
		return nil, largeValues.keys(10 * smallNode / largeValues.size)
	}
	return scenario{"disk, ten times the memory", smallMemory, tenTimesMemory, workloads[:2]}
}

// disk measures plain reads and writes on disk stores whose data exceeds their memory.
type disk struct {
	*report
	rounds int
	length time.Duration // of one measurement
}

func diskCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	var d disk
	program := programFlag(flags)
	docs := docsFlag(flags)
	flags.IntVar(&d.rounds, "rounds", 3, "measurements per figure")
	flags.DurationVar(&d.length, "time", 3*time.Second, "the length of one measurement; writes take five times as long")
	return func(ctx context.Context, out *report) error {
		if d.rounds < 1 || d.length <= 0 {
			return errors.New("--rounds and --time must be above 0")
		}
		d.report = out
		d.table("", "", "thousands/s", "CPU per request (µs)")
		s := beyondMemory()
		if err := s.system(*program).run(ctx, func(c *cluster) error { return d.measure(ctx, s, c) }); err != nil {
			return err
		}
		return d.save(*docs, "design/benchmarks.md")
	}
}

func (d *disk) measure(ctx context.Context, s scenario, c *cluster) error {
	unused, used := s.keys()
	shares := slices.Repeat([][]string{used}, c.nodes)
	if err := loadAndWarm(ctx, []*cluster{c}, unused, shares, d.length); err != nil {
		return err
	}
	for _, w := range s.workloads {
		results, err := takeTurns(ctx, []*cluster{c}, [2][][]string{shares}, w, d.rounds, d.length)
		if err != nil {
			return err
		}
		d.row(w.name, results[0].rates.spread(), results[0].micros.spread())
	}
	return nil
}

// loadInStoredOrder is a load function for much data. It writes the keys in the order in which a disk store
// keeps them, so that compactions need not rewrite them.
func loadInStoredOrder(ctx context.Context, c *cluster, keys []string) (time.Duration, error) {
	began := time.Now()
	partitions := byPartition(keys)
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
