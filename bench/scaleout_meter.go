package main

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// activity is what happened in a cluster during some time.
type activity struct {
	seconds  float64
	requests float64
	cpu      samples // seconds, by node
}

// observe returns a cluster's activity during the next length of time. requests counts the replies to its clients.
func (c *cluster) observe(ctx context.Context, length time.Duration, requests *atomic.Int64) (activity, error) {
	began := time.Now()
	read := func() (activity, error) {
		cpu, err := c.cpuByNode()
		return activity{time.Since(began).Seconds(), float64(requests.Load()), cpu}, err
	}
	before, err := read()
	if err := cmp.Or(err, launch.Sleep(ctx, length)); err != nil {
		return activity{}, err
	}
	a, err := read()
	a.seconds -= before.seconds
	a.requests -= before.requests
	for node := range a.cpu {
		a.cpu[node] -= before.cpu[node]
	}
	return a, err
}

// measureIdle returns the fraction of a CPU that a node uses without requests.
// It takes the quietest of several seconds, because repairs follow the start of a cluster.
func (c *cluster) measureIdle(ctx context.Context) (float64, error) {
	const seconds = 7
	idle := math.Inf(1)
	for range seconds {
		a, err := c.observe(ctx, time.Second, new(atomic.Int64))
		if err != nil {
			return idle, err
		}
		idle = min(idle, a.cpu.sum()/float64(c.nodes)/a.seconds)
	}
	return idle, nil
}

// capacity is the results of several turns of a workload on one cluster.
type capacity struct {
	rates   samples // thousands of requests per CPU second of the busiest node
	busiest samples // the fraction of a CPU that the busiest node used
}

// add records a turn. Idle use is subtracted, because it would be negligible on a whole CPU.
func (c *capacity) add(a activity, idle float64) {
	idleCPU := idle * a.seconds
	busiest := slices.Max(a.cpu)
	c.rates = append(c.rates, a.requests/(busiest-idleCPU)/1000)
	c.busiest = append(c.busiest, busiest/a.seconds)
}
