package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

// docs/design/requests.md states these, and has the result.
const (
	multikeyClients = 24
	multikeyRounds  = 3
)

// multikeyCommand compares atomic commands and ordered pipelines on random keys with --redis-per-key, each on three disk nodes.
func multikeyCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	program := programFlag(flags)
	length := flags.Duration("time", 3*time.Second, "the length of one measurement")
	return func(ctx context.Context, r *report) error {
		if *length <= 0 {
			return errors.New("--time must be above 0")
		}
		perKey := thunderdb(*program, "per key", 3, 3, "--store", "disk:DIR", "--redis-per-key")
		return runAll(ctx, []*system{onDisk(*program), perKey}, func(both []*cluster) error { return compareMultikey(ctx, r, both, *length) })
	}
}

// multikeyLoad is a row of the table. Each call of next returns one pipeline.
type multikeyLoad struct {
	name string
	next func() []args
}

func multikeyLoads() (loads []multikeyLoad) {
	sizes := []int{16, 100}
	pipelined := []struct {
		name    string
		command func(key int) args
	}{
		{"GET", func(key int) args { return args{"GET", key} }},
		{"SET", func(key int) args { return args{"SET", key, randomDigits()} }},
		{"SET EX", func(key int) args { return args{"SET", key, randomDigits(), "EX", 3600} }},
		{"HSET", func(key int) args { return args{"HSET", keyCount + key, "field", randomDigits()} }},
	}
	for _, p := range pipelined {
		for _, count := range sizes {
			next := func() []args {
				return each(make([]args, count), func(args) args { return p.command(rand.IntN(keyCount)) })
			}
			loads = append(loads, multikeyLoad{fmt.Sprintf("a pipeline of %d `%s`", count, p.name), next})
		}
	}
	for _, name := range []string{"MGET", "EXISTS", "MSET", "DEL"} {
		for _, count := range sizes {
			next := func() []args { return []args{onRandomKeys(name, count)} }
			loads = append(loads, multikeyLoad{fmt.Sprintf("`%s` of %d keys", name, count), next})
		}
	}
	return loads
}

func compareMultikey(ctx context.Context, r *report, both []*cluster, length time.Duration) error {
	for _, c := range both {
		if err := cmp.Or(c.withRESP(storeNumberedKeys), c.awaitIdle(ctx)); err != nil {
			return err
		}
	}
	r.table("", "", "per second", "with `--redis-per-key`", "times the CPU")
	for _, load := range multikeyLoads() {
		var ordinary, perKey pipelineCost
		for range multikeyRounds {
			for i, cost := range []*pipelineCost{&ordinary, &perKey} {
				if err := both[i].measurePipelines(ctx, length, load.next, cost); err != nil {
					return fmt.Errorf("%s: %s: %w", both[i].name, load.name, err)
				}
			}
		}
		r.row(load.name, fmt.Sprintf("%.0f | %.0f | %.1f", ordinary.rate(), perKey.rate(), ordinary.cpuEach()/perKey.cpuEach()))
	}
	return nil
}

func storeNumberedKeys(conn *respClient) error {
	var commands []args
	for key := range keyCount {
		commands = append(commands, args{"SET", key, strings.Repeat("v", 100)})
	}
	for pipeline := range slices.Chunk(commands, 1000) {
		if err := conn.pipeline(pipeline...); err != nil {
			return err
		}
	}
	return nil
}

func randomDigits() string { return fmt.Sprintf("%0100d", rand.Uint64()) }

func onRandomKeys(name string, count int) args {
	command := args{name}
	value := randomDigits()
	for range count {
		command = append(command, rand.IntN(keyCount))
		if name == "MSET" {
			command = append(command, value)
		}
	}
	return command
}

// pipelineCost has the totals of some measurements. cpu is the seconds of all nodes, including the work that follows.
type pipelineCost struct{ pipelines, seconds, cpu float64 }

func (p *pipelineCost) rate() float64    { return p.pipelines / p.seconds }
func (p *pipelineCost) cpuEach() float64 { return p.cpu / p.pipelines }

// measurePipelines sends the pipelines that next returns through all nodes, and adds to cost.
func (c *cluster) measurePipelines(ctx context.Context, length time.Duration, next func() []args, cost *pipelineCost) error {
	return withConnections(c, multikeyClients, c.nodes, connectRESP, func(all []*respClient) error {
		cpu, err := c.cpuDuring(func() error {
			rate, sent, err := repeat(ctx, multikeyClients, length, func(i int) error { return all[i].pipeline(next()...) })
			cost.pipelines += sent
			cost.seconds += sent / rate
			return cmp.Or(err, c.awaitIdle(ctx))
		})
		cost.cpu += cpu
		return err
	})
}
