// Command hitrate compares the cache hit rates of ThunderDB and redis-server at the same resident
// memory per node. Both get the same Zipf-distributed reads, and a write after each miss. Any
// error fails the run. It needs Linux.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"

	"github.com/spf13/pflag"
)

const mib = 1 << 20

type options struct {
	program, policy string
	nodes, port     int
	capacity        int // MiB
	workload
}

func main() {
	var o options
	pflag.StringVar(&o.program, "thunderdb", "../bin/thunderdb", "the binary")
	pflag.StringVar(&o.policy, "eviction", "allkeys-lru", "allkeys-lru or allkeys-lfu")
	pflag.IntVar(&o.nodes, "nodes", 1, "ThunderDB nodes; up to three all hold every key")
	pflag.IntVar(&o.port, "port", 23200, "the first of four loopback ports per node")
	pflag.IntVar(&o.capacity, "max-memory", 256, "capacity of each ThunderDB node in MiB")
	pflag.IntVar(&o.value, "value", 300, "bytes per value")
	pflag.Float64Var(&o.skew, "skew", 0.9, "Zipf exponent, other than 1")
	pflag.Parse()
	o.keys = 10 * o.capacity * mib / o.value
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := compare(ctx, &o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "hitrate:", err)
		os.Exit(1)
	}
}

func compare(ctx context.Context, o *options) error {
	ours, err := measureThunderDB(ctx, o)
	if err != nil {
		return fmt.Errorf("ThunderDB: %w", err)
	}
	theirs, err := measureRedis(ctx, o, ours.resident)
	if err != nil {
		return fmt.Errorf("redis-server: %w", err)
	}
	_, err = fmt.Printf("| %s | %d × %d MiB | %d B | %s | %s |\n", o.policy, o.nodes, o.capacity, o.value, ours, theirs)
	return err
}
