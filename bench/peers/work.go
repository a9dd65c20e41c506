package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	connections  = 100
	keyCount     = 100_000
	coldKeyCount = 3 * million // more than a disk store's 192 MiB of caches hold
	million      = 1_000_000
)

// keys returns so many keys of 36 bytes that look like random UUIDs, always the same.
func keys(count int) []string {
	all, rnd := make([]string, count), rand.New(rand.NewPCG(1, 2))
	for i := range all {
		all[i] = fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", rnd.Uint32(), rnd.IntN(1<<16), rnd.IntN(1<<16), rnd.IntN(1<<16), rnd.Int64N(1<<48))
	}
	return all
}

// valueOf returns the 36 bytes that a key holds: itself backwards, which no compression notices.
func valueOf(key string) string {
	value := []byte(key)
	slices.Reverse(value)
	return string(value)
}

// withClients runs so many clients at once. Client i is connected to node i modulo nodes.
func (c *cluster) withClients(ctx context.Context, count, nodes int, do func(i int, to client) error) error {
	clients := make([]client, count)
	for i := range clients {
		to, err := c.dial(c, i%nodes)
		if err != nil {
			return err
		}
		defer to.Close()
		clients[i] = to
	}
	var group errgroup.Group
	for i, to := range clients {
		group.Go(func() error { return do(i, to) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// share returns, by node, the keys that it may be asked for.
func (c *cluster) share(ctx context.Context, keys []string) ([][]string, error) {
	shares := make([][]string, c.nodes)
	return shares, c.withClients(ctx, c.nodes, c.nodes, func(i int, to client) error {
		shares[i] = to.choose(keys)
		return nil
	})
}

// pipe loads records by pipelines of 1,000, one connection to each node.
func pipe(ctx context.Context, c *cluster, keys []string) (time.Duration, error) {
	shares, err := c.share(ctx, keys)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	err = c.withClients(ctx, c.nodes, c.nodes, func(i int, to client) error {
		for part := range slices.Chunk(shares[i], 1000) {
			if err := to.put(ctx, part); err != nil {
				return err
			}
		}
		return nil
	})
	return time.Since(began), err
}

// fill stores records, one by one where there is no better way.
func (c *cluster) fill(ctx context.Context, keys []string) error {
	if c.load != nil {
		_, err := c.load(ctx, c, keys)
		return err
	}
	return c.withClients(ctx, connections, c.nodes, func(i int, to client) (err error) {
		for ; i < len(keys) && err == nil && ctx.Err() == nil; i += connections {
			err = to.put(ctx, keys[i:i+1])
		}
		return err
	})
}

// prepare stores records and warms the caches. It returns the keys by node, as share does.
func (c *cluster) prepare(ctx context.Context, keys []string) ([][]string, error) {
	if err := c.fill(ctx, keys); err != nil {
		return nil, err
	}
	shares, err := c.share(ctx, keys)
	if err != nil {
		return nil, err
	}
	return shares, c.warm(ctx, shares)
}

// warm reads each key at each node that may be asked for it. A load may have left caches empty, and a
// measurement is too short to fill them.
func (c *cluster) warm(ctx context.Context, shares [][]string) error {
	if c.cold || c.load == nil { // without load, the keys were written one by one
		return nil
	}
	return c.withClients(ctx, c.nodes, c.nodes, func(i int, to client) error {
		for part := range slices.Chunk(shares[i], 1000) {
			if err := to.get(ctx, part); err != nil {
				return err
			}
		}
		return nil
	})
}

// workload is what clients ask for.
type workload struct {
	name    string
	do      func(client, context.Context, []string) error
	clients int
	depth   int // of pipelines
}

// The places of single reads and writes in workloads.
const (
	reads = iota
	writes
)

var workloads = [...]workload{
	reads:  {"reads", client.get, connections, 1},
	writes: {"writes", client.put, connections, 1},
	{"reads, pipeline 16", client.get, connections, 16},
	{"writes, pipeline 16", client.put, connections, 16},
	{"writes, 1 client", client.put, 1, 1},
	{"writes, 1,000 clients", client.put, 1000, 1},
}

// saturate has all clients ask for random keys without a pause. It returns the requests a second,
// and the microseconds of processor that the nodes took for one.
func (c *cluster) saturate(ctx context.Context, shares [][]string, w workload, length time.Duration) (rate, micros float64, err error) {
	var done, took atomic.Int64 // requests; nanoseconds until the last client has ended
	var began time.Time
	var before time.Duration
	begin := sync.OnceValue(func() (err error) {
		before, _, err = c.usage()
		began = time.Now()
		return err
	})
	var ready sync.WaitGroup
	ready.Add(w.clients)
	err = c.withClients(ctx, w.clients, c.nodes, func(i int, to client) error {
		mine, asked := shares[i%c.nodes], make([]string, w.depth)
		err := to.get(ctx, mine[i:i+1]) // some connect only now
		ready.Done()
		ready.Wait()
		err = errors.Join(err, begin())
		for err == nil && time.Since(began) < length {
			for k := range asked {
				asked[k] = mine[rand.IntN(len(mine))]
			}
			err = w.do(to, ctx, asked)
			done.Add(int64(w.depth))
		}
		took.Store(int64(time.Since(began)))
		return err
	})
	if err != nil {
		return 0, 0, fmt.Errorf("%s: %w", w.name, err)
	}
	count := float64(done.Load())
	after, _, err := c.usage()
	return count / time.Duration(took.Load()).Seconds(), float64((after - before).Microseconds()) / count, err
}

// pace writes at a fixed rate, through all nodes but the last, and returns the milliseconds that
// each write took. They count from when it was due, so that a stall shows in all that it has held
// up (Tene, "How NOT to Measure Latency"). A write that fails is tried again, and counted.
func (c *cluster) pace(ctx context.Context, keys []string, rate float64, length time.Duration) (took samples, failed int64, err error) {
	took = make(samples, int(rate*length.Seconds()))
	var next, failures atomic.Int64
	began := time.Now().Add(connecting)
	err = c.withClients(ctx, connections, c.nodes-1, func(_ int, to client) error {
		for i := int(next.Add(1)) - 1; i < len(took); i = int(next.Add(1)) - 1 {
			due, key := began.Add(time.Duration(float64(i)/rate*float64(time.Second))), keys[rand.IntN(len(keys)):][:1]
			time.Sleep(time.Until(due))
			for err := to.put(ctx, key); err != nil; err = to.put(ctx, key) {
				if failures.Add(1); time.Since(due) > time.Minute || ctx.Err() != nil {
					return err
				}
			}
			took[i] = time.Since(due).Seconds() * 1000
		}
		return nil
	})
	return took, failures.Load(), err
}

// connecting is the time that clients have to connect before their first write is due.
const connecting = 200 * time.Millisecond
