package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	connections    = 100
	commandClients = 50
	million        = 1_000_000
)

var commandKeys = keys(20_000)

// keys returns keys of 36 bytes that look like random UUIDs. They are the same in each run.
func keys(count int) []string {
	all := make([]string, count)
	rnd := rand.New(rand.NewPCG(1, 2))
	for i := range all {
		all[i] = fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", rnd.Uint32(), rnd.IntN(1<<16), rnd.IntN(1<<16), rnd.IntN(1<<16), rnd.Int64N(1<<48))
	}
	return all
}

// A sizeClass is the keys with a prefix, whose values have a size in bytes.
type sizeClass struct {
	prefix string
	size   int
}

var largeValues = sizeClass{"4k:", 4000}

func (s sizeClass) keys(count int) []string { return prefixed(s.prefix, keys(count)) }

func prefixed(prefix string, keys []string) []string {
	return each(keys, func(key string) string { return prefix + key })
}

// noise is incompressible, and large values are parts of it.
var noise = sync.OnceValue(func() string {
	data := make([]byte, 16<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // it never fails
	return string(data)
})

// valueOf returns a key's value. Outside largeValues, it is the key reversed, which compression does not detect.
func valueOf(key string) string {
	if strings.HasPrefix(key, largeValues.prefix) {
		return noise()[kv.Partition([]byte(key), len(noise())-largeValues.size):][:largeValues.size]
	}
	value := []byte(key)
	slices.Reverse(value)
	return string(value)
}

func pick(keys []string) string { return keys[rand.IntN(len(keys))] }

// parallel runs do in count goroutines, and returns the first error.
func parallel(count int, do func(i int) error) error {
	var group errgroup.Group
	for i := range count {
		group.Go(func() error { return do(i) })
	}
	return group.Wait()
}

// repeat calls do back to back in each of several goroutines, and returns the calls per second and their number.
func repeat(ctx context.Context, callers int, length time.Duration, do func(caller int) error) (rate, calls float64, err error) {
	var count atomic.Int64
	began := time.Now()
	err = parallel(callers, func(i int) (err error) {
		for ; err == nil && time.Since(began) < length; count.Add(1) {
			err = cmp.Or(do(i), ctx.Err())
		}
		return err
	})
	return float64(count.Load()) / time.Since(began).Seconds(), float64(count.Load()), err
}

// withConnections opens connections for use. Connection i goes to node i modulo nodes.
func withConnections[C io.Closer](c *cluster, count, nodes int, dial func(*cluster, int) (C, error), use func([]C) error) error {
	var all []C
	defer func() { closeAll(all) }()
	for i := range count {
		conn, err := dial(c, i%nodes)
		if err != nil {
			return err
		}
		all = append(all, conn)
	}
	return use(all)
}

func closeAll[C io.Closer](all []C) {
	for _, conn := range all {
		_ = conn.Close()
	}
}

// eachClient connects clients to the first nodes, and runs them in parallel.
func (c *cluster) eachClient(count, nodes int, do func(i int, to client) error) error {
	return withConnections(c, count, nodes, c.dial, func(all []client) error {
		return parallel(count, func(i int) error { return do(i, all[i]) })
	})
}

// share returns the keys that each node may be asked for.
func (c *cluster) share(keys []string) ([][]string, error) {
	var shares [][]string
	err := withConnections(c, c.nodes, c.nodes, c.dial, func(all []client) error {
		shares = each(all, func(to client) []string { return to.choose(keys) })
		return nil
	})
	return shares, err
}

// operation is client.get or client.put.
type operation func(client, context.Context, []string) error

// sweep applies an operation to each node's keys, in pipelines of 1,000.
func (c *cluster) sweep(ctx context.Context, shares [][]string, do operation) error {
	return c.eachClient(c.nodes, c.nodes, func(i int, to client) error {
		for part := range slices.Chunk(shares[i], 1000) {
			if err := cmp.Or(do(to, ctx, part), ctx.Err()); err != nil {
				return err
			}
		}
		return nil
	})
}

// loadByPipeline is a system's load function.
func loadByPipeline(ctx context.Context, c *cluster, keys []string) (time.Duration, error) {
	shares, err := c.share(keys)
	began := time.Now()
	if err == nil {
		err = c.sweep(ctx, shares, client.put)
	}
	return time.Since(began), err
}

// fill stores records, one by one if the system has no bulk load.
func (c *cluster) fill(ctx context.Context, keys []string) error {
	if c.load != nil {
		_, err := c.load(ctx, c, keys)
		return err
	}
	return c.eachClient(connections, c.nodes, func(i int, to client) (err error) {
		for ; i < len(keys) && err == nil; i += connections {
			err = cmp.Or(to.put(ctx, keys[i:i+1]), ctx.Err())
		}
		return err
	})
}

// prepare stores records, and returns their shares. It reads them after a bulk load, which may leave
// caches empty, because a measurement is too short to fill those.
func (c *cluster) prepare(ctx context.Context, keys []string) ([][]string, error) {
	if err := c.fill(ctx, keys); err != nil {
		return nil, err
	}
	shares, err := c.share(keys)
	if err == nil && c.load != nil {
		err = c.sweep(ctx, shares, client.get)
	}
	return shares, err
}

// workload is an operation on random keys.
type workload struct {
	name           string
	do             operation
	clients, depth int  // depth is the length of a pipeline
	long           bool // it runs longFactor times as long on a system that compacts, to include that work
	evicted        bool // each turn starts without the system's files in the page cache
}

const longFactor = 5

// throughput is the results of several runs of a workload.
type throughput struct {
	rates    samples // thousands of requests per second
	micros   samples // CPU time of all nodes per request
	requests float64 // in all runs
}

// saturate runs a workload as fast as possible, and adds the result to t.
func (c *cluster) saturate(ctx context.Context, shares [][]string, w workload, length time.Duration, t *throughput) error {
	turn := func() error { return c.runTurn(ctx, shares, w, length, t) }
	if w.evicted {
		return c.fromDisk(turn)
	}
	return c.fromPageCache(turn)
}

func (c *cluster) runTurn(ctx context.Context, shares [][]string, w workload, length time.Duration, t *throughput) error {
	if w.long && c.compacts {
		length *= longFactor
	}
	return withConnections(c, w.clients, c.nodes, c.dial, func(all []client) error {
		// Some clients connect at their first request.
		if err := parallel(w.clients, func(i int) error { return all[i].get(ctx, shares[i%c.nodes][i:i+1]) }); err != nil {
			return err
		}
		var rate, calls float64
		buffers := make([]string, w.clients*w.depth)
		depth := float64(w.depth)
		cpu, err := c.cpuDuring(func() (err error) {
			rate, calls, err = repeat(ctx, w.clients, length, func(i int) error {
				asked := buffers[i*w.depth:][:w.depth]
				for k := range asked {
					asked[k] = pick(shares[i%c.nodes])
				}
				return w.do(all[i], ctx, asked)
			})
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
		t.rates = append(t.rates, rate*depth/1000)
		t.micros = append(t.micros, cpu*1e6/calls/depth)
		t.requests += calls * depth
		return nil
	})
}

// side is a workload on a cluster, with each node's share of the keys.
type side struct {
	cluster  *cluster
	shares   [][]string
	workload workload
}

// alternate measures the sides in turn.
func alternate(ctx context.Context, sides []side, rounds int, length time.Duration) ([]throughput, error) {
	results := make([]throughput, len(sides))
	for range rounds {
		for i, s := range sides {
			if err := cmp.Or(s.cluster.saturate(ctx, s.shares, s.workload, length, &results[i]), s.cluster.awaitIdle(ctx)); err != nil {
				return results, fmt.Errorf("%s: %w", s.cluster.name, err)
			}
		}
	}
	return results, nil
}

// takeTurns measures a workload on one cluster, or on two alternately. Each has its shares of the keys.
func takeTurns(ctx context.Context, clusters []*cluster, shares [2][][]string, w workload, rounds int, length time.Duration) ([]throughput, error) {
	sides := make([]side, len(clusters))
	for i, c := range clusters {
		sides[i] = side{c, shares[i], w}
	}
	return alternate(ctx, sides, rounds, length)
}

// ratesInTurns returns the rates of each cluster. After each turn, it waits for the work that an executor defers.
func ratesInTurns(ctx context.Context, clusters []*cluster, rounds int, measure func(*cluster) (float64, error)) ([]samples, error) {
	rates := make([]samples, len(clusters))
	for range rounds {
		for i, c := range clusters {
			rate, err := measure(c)
			if err := cmp.Or(err, c.awaitIdle(ctx)); err != nil {
				return nil, fmt.Errorf("%s: %w", c.name, err)
			}
			rates[i] = append(rates[i], rate)
		}
	}
	return rates, nil
}
