package main

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"

	"github.com/thunderdb/thunderdb/internal/tool/launch"
)

// activity is what happened in a cluster during some time.
type activity struct {
	seconds  float64
	requests float64
	cpu      samples // seconds, by node
	segments float64 // TCP segments with data, in the whole network namespace
}

// observe returns a cluster's activity during the next length of time. requests counts the replies to its clients.
func (c *cluster) observe(ctx context.Context, length time.Duration, requests *atomic.Int64) (activity, error) {
	began := time.Now()
	read := func() (activity, error) {
		cpu, cpuErr := c.cpuByNode()
		segments, err := sentSegments()
		return activity{time.Since(began).Seconds(), float64(requests.Load()), cpu, segments}, cmp.Or(cpuErr, err)
	}
	before, err := read()
	if err := cmp.Or(err, launch.Sleep(ctx, length)); err != nil {
		return activity{}, err
	}
	a, err := read()
	a.seconds -= before.seconds
	a.requests -= before.requests
	a.segments -= before.segments
	for node := range a.cpu {
		a.cpu[node] -= before.cpu[node]
	}
	return a, err
}

// sentSegments counts the TCP segments with data. On loopback, each small write to a socket is one.
func sentSegments() (float64, error) {
	p, err := procfs.Self()
	if err != nil {
		return 0, err
	}
	stat, err := p.Netstat()
	if err != nil {
		return 0, err
	}
	if stat.TCPOrigDataSent == nil {
		return 0, errors.New("the kernel does not report TCPOrigDataSent")
	}
	return *stat.TCPOrigDataSent, nil
}

// idleUse is the activity per second without requests.
type idleUse struct {
	cpu      float64 // seconds, of one node
	segments float64
}

// measureIdle takes the quietest of several seconds, because repairs follow the start of a cluster.
func (c *cluster) measureIdle(ctx context.Context) (idleUse, error) {
	const seconds = 7
	idle := idleUse{math.Inf(1), math.Inf(1)}
	for range seconds {
		a, err := c.observe(ctx, time.Second, new(atomic.Int64))
		if err != nil {
			return idle, err
		}
		idle.cpu = min(idle.cpu, a.cpu.sum()/float64(c.nodes)/a.seconds)
		idle.segments = min(idle.segments, a.segments/a.seconds)
	}
	return idle, nil
}

// capacity is the results of several turns of a workload on one cluster.
type capacity struct {
	rates    samples // thousands of requests per CPU second of the busiest node
	micros   samples // CPU time of all nodes per request
	messages samples // between nodes, per request
	busiest  samples // the fraction of a CPU that the busiest node used
}

// add records a turn. Idle use is subtracted, because it would be negligible on a whole CPU.
func (c *capacity) add(a activity, idle idleUse) {
	const clientSegments = 2 // the request and its reply
	idleCPU, busiest := idle.cpu*a.seconds, slices.Max(a.cpu)
	c.rates = append(c.rates, a.requests/(busiest-idleCPU)/1000)
	c.micros = append(c.micros, (a.cpu.sum()-idleCPU*float64(len(a.cpu)))*1e6/a.requests)
	c.messages = append(c.messages, max(0, (a.segments-idle.segments*a.seconds)/a.requests-clientSegments))
	c.busiest = append(c.busiest, busiest/a.seconds)
}
