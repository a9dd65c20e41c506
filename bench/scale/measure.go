//go:build linux

package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// docs/scale.md names these.
const (
	// aftermath is how long work goes on after a change of the ring: gossip, deleting what has
	// moved, and a round of repair.
	aftermath = 5 * time.Second
	idleTime  = 10 * time.Second
	observers = 5 // how many nodes are asked for /v1/cluster
)

// patience bounds each wait.
const patience = 3 * time.Minute

// result is what was measured of one cluster.
type result struct {
	nodes, processes int
	idle             cost // in idleTime
	join             cost
	ready            time.Duration // until the node that joins is
	status, death    time.Duration
}

// measure starts a cluster, and measures it. If profiles names a directory, it gets a profile of
// the first process during the join.
func measure(ctx context.Context, size int, profiles string) (r result, err error) {
	var c cluster
	defer c.kill()
	if err := c.start(ctx, size); err != nil {
		return r, err
	}
	r.nodes, r.processes = size, len(c.hosts)
	time.Sleep(aftermath)
	if r.idle, err = c.costOf(func() error { time.Sleep(idleTime); return nil }); err != nil {
		return r, fmt.Errorf("idle: %w", err)
	}
	if r.status, err = c.status(ctx); err != nil {
		return r, fmt.Errorf("status: %w", err)
	}
	if profiles != "" {
		if err := c.hosts[0].Call("Host.Profile", filepath.Join(profiles, fmt.Sprintf("join%d.pprof", size)), nil); err != nil {
			return r, fmt.Errorf("begin the profile: %w", err)
		}
	}
	if r.ready, r.join, err = c.join(ctx); err != nil {
		return r, fmt.Errorf("join: %w", err)
	}
	if err := c.hosts[0].Call("Host.Profile", "", nil); err != nil {
		return r, fmt.Errorf("end the profile: %w", err)
	}
	if r.death, err = c.death(ctx); err != nil {
		return r, fmt.Errorf("death: %w", err)
	}
	return r, nil
}

// join adds a node. It returns how long that takes to be ready, and what the whole change costs.
func (c *cluster) join(ctx context.Context) (ready time.Duration, all cost, err error) {
	all, err = c.costOf(func() error {
		began := time.Now()
		if err := c.add(1); err != nil {
			return err
		}
		ready = time.Since(began)
		if err := c.awaitOK(ctx); err != nil {
			return err
		}
		time.Sleep(aftermath)
		return nil
	})
	return ready, all, err
}

// status returns the median time of /v1/cluster. Each observer is asked once, for it keeps what
// the others have said for a second.
func (c *cluster) status(ctx context.Context) (time.Duration, error) {
	var took []time.Duration
	for _, n := range c.nodes[:observers] {
		began := time.Now()
		if err := n.await(ctx, func(*client.Cluster) bool { return true }); err != nil {
			return 0, err
		}
		took = append(took, time.Since(began))
		time.Sleep(time.Second / observers) // or all might meet what nodes do once a second
	}
	slices.Sort(took)
	return took[observers/2], nil
}

// death cuts the last node off, and returns how long it takes until all observers call it down.
func (c *cluster) death(ctx context.Context) (time.Duration, error) {
	last, began := len(c.nodes)-1, time.Now()
	if err := c.hostOf(last).Call("Host.Cut", c.nodes[last].Name, nil); err != nil {
		return 0, err
	}
	dead := func(m client.Member) bool { return m.Name == c.nodes[last].Name && m.Status == "down" }
	for _, n := range c.nodes[:observers] {
		if err := n.await(ctx, func(s *client.Cluster) bool { return slices.ContainsFunc(s.Members, dead) }); err != nil {
			return 0, err
		}
	}
	return time.Since(began), nil
}
