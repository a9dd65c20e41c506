package main

import (
	"cmp"
	"context"
	"fmt"
)

// The tables of plain reads and writes: throughput and CPU time.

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
	reads:           {name: "reads", do: client.get, clients: connections, depth: 1},
	writes:          {name: "writes", do: client.put, clients: connections, depth: 1, long: true},
	pipelinedReads:  {name: "reads, pipeline 16", do: client.get, clients: connections, depth: 16},
	pipelinedWrites: {name: "writes, pipeline 16", do: client.put, clients: connections, depth: 16, long: true},
	singleClient:    {name: "writes, 1 client", do: client.put, clients: 1, depth: 1},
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
