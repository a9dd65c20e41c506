// Package roundtrips measures latency in units of a delay, such as the round trip between nodes or an fsync.
// The simulations in node/nodetest run it on their fake clock, and the bench module on real processes.
package roundtrips

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// Cluster is the nodes to measure, which are numbered from 0. It runs one measurement at a time.
type Cluster struct {
	Nodes int
	// Dial connects to a node's Redis port, without a delay.
	Dial func(node int) (net.Conn, error)
	// Unit is the delay by which latencies are divided.
	Unit time.Duration
	// Pause is the longest random pause before a request. It keeps clients from running in lockstep.
	Pause time.Duration
	// Seed decides the pauses and the commands of mixed pipelines.
	Seed uint64

	requests int // counts those of all measurements, so that each has new keys
}

// Load is clients that each wait for a reply before their next request.
type Load struct {
	Clients int
	Each    int   // requests per client, on average
	Nodes   []int // the nodes that get requests, in turn; nil means all
}

// Measure runs a workload, and stops at the first error or wrong reply. The result omits the first and the last
// tenth of the requests, during which the clients start and stop.
func (c *Cluster) Measure(ctx context.Context, w Workload, load Load) (Result, error) {
	if c.Nodes < 1 || c.Unit <= 0 || load.Clients < 1 || load.Each < 1 {
		return nil, fmt.Errorf("%s: nodes, unit, clients and requests must be above 0", w.Name)
	}
	requests := c.plan(load)
	if w.Prepare != nil {
		const preparers = 100
		if err := c.run(ctx, preparers, requests, w.Prepare); err != nil {
			return nil, fmt.Errorf("prepare %s: %w", w.Name, err)
		}
	}
	result := make(Result, len(requests))
	err := c.run(ctx, load.Clients, requests, func(r *Request) error {
		time.Sleep(time.Duration(r.random.Float64() * float64(c.Pause)))
		began := time.Now()
		err := w.Run(r)
		result[r.index] = Sample{Node: r.Node, Latency: float64(time.Since(began)) / float64(c.Unit)}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", w.Name, err)
	}
	tenth := len(result) / 10
	return result[tenth : len(result)-tenth], nil
}

func (c *Cluster) plan(load Load) []Request {
	requests := make([]Request, load.Clients*load.Each)
	for i := range requests {
		node := i % c.Nodes
		if len(load.Nodes) > 0 {
			node = load.Nodes[i%len(load.Nodes)]
		}
		c.requests++
		random := rand.New(rand.NewPCG(c.Seed, uint64(c.requests)))
		requests[i] = Request{Node: node, Key: fmt.Sprint("k", c.requests), index: i, random: random}
	}
	return requests
}

// run gives each request to the next free client.
func (c *Cluster) run(ctx context.Context, clients int, requests []Request, do func(*Request) error) error {
	var taken atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	for range clients {
		group.Go(func() error {
			client := c.newClient()
			defer client.close()
			for ctx.Err() == nil {
				i := int(taken.Add(1)) - 1
				if i >= len(requests) {
					return nil
				}
				requests[i].client = client
				if err := do(&requests[i]); err != nil {
					return fmt.Errorf("node %d: %w", requests[i].Node, err)
				}
			}
			return ctx.Err()
		})
	}
	return group.Wait()
}

// Sample is the latency of one request, in the cluster's unit.
type Sample struct {
	Node    int
	Latency float64
}

// Result is the samples of a measurement.
type Result []Sample

// At returns the samples of one node.
func (r Result) At(node int) Result {
	return slices.DeleteFunc(slices.Clone(r), func(s Sample) bool { return s.Node != node })
}

// Mean returns the mean latency, or NaN if there are no samples.
func (r Result) Mean() float64 {
	var sum float64
	for _, s := range r {
		sum += s.Latency
	}
	return sum / float64(len(r))
}

// Quantile returns a latency from the lowest, for 0, to the highest, for 1. The result must not be empty.
func (r Result) Quantile(q float64) float64 {
	latencies := make([]float64, len(r))
	for i, s := range r {
		latencies[i] = s.Latency
	}
	slices.Sort(latencies)
	return latencies[min(len(r)-1, int(q*float64(len(r))))]
}
