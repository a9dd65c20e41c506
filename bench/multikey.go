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

// docs/design/requests.md states this, and has the result.
const multikeyClients = 24

// multikeyCommand compares atomic commands on random keys with --redis-per-key, each on three disk nodes.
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

func compareMultikey(ctx context.Context, r *report, both []*cluster, length time.Duration) error {
	for _, c := range both {
		if err := cmp.Or(c.withRESP(storeNumberedKeys), c.awaitIdle(ctx)); err != nil {
			return err
		}
	}
	r.table("", "", "keys", "atomic/s", "per key/s", "ratio")
	for _, name := range []string{"MGET", "EXISTS", "MSET", "DEL"} {
		for _, count := range []int{10, 100} {
			rates, err := ratesInTurns(ctx, both, 1, func(c *cluster) (float64, error) {
				return c.commandRate(ctx, length, func() args { return onRandomKeys(name, count) })
			})
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			r.row(name, fmt.Sprintf("%d | %.0f | %.0f | %.2f", count, rates[0][0], rates[1][0], rates[0][0]/rates[1][0]))
		}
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

func onRandomKeys(name string, count int) args {
	command := args{name}
	value := fmt.Sprintf("%0100d", rand.Uint64())
	for range count {
		command = append(command, rand.IntN(keyCount))
		if name == "MSET" {
			command = append(command, value)
		}
	}
	return command
}

// commandRate sends the commands that next returns through all nodes, and returns their number per second.
func (c *cluster) commandRate(ctx context.Context, length time.Duration, next func() args) (rate float64, err error) {
	err = withConnections(c, multikeyClients, c.nodes, connectRESP, func(all []*respClient) error {
		rate, _, err = repeat(ctx, multikeyClients, length, func(i int) error { return all[i].pipeline(next()) })
		return err
	})
	return rate, err
}
