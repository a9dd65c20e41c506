package server

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// This file decides whether and when a node with an empty store creates a cluster. A node without
// seeds may be the restarted first node of a cluster, so it first listens for that cluster's call; see
// membership/call.go.

const (
	// foundingWait is how long a node with seeds looks for a cluster to join, while enough of them are up.
	foundingWait = 5 * time.Second
	// callWait is how long a node without seeds listens. Each member calls four times in that period.
	callWait = 2 * time.Second
	// maxHold bounds how long requests wait for the node to create or rejoin a cluster.
	maxHold  = 2 * callWait
	holdPoll = 10 * time.Millisecond
)

// founds reports whether the node may create a cluster.
func (s *start) founds() bool {
	return s.rejoins == "" && (s.Cluster.Bootstrap || s.Cluster.BootstrapExpect > 0 || len(s.Cluster.Join) == 0)
}

// foundingWait returns how long the node waits before it creates a cluster.
func (s *start) foundingWait() time.Duration {
	switch {
	case len(s.Cluster.Join) > 0 || s.Cluster.BootstrapExpect > 1:
		return foundingWait
	case s.seedless:
		return callWait
	}
	return 0
}

// dependsOnCalls reports whether only a call could lead the node back to its cluster. No cluster can
// expect a node at a random port.
func (i *instance) dependsOnCalls() bool {
	if i.Cluster.New || i.bound.gossip.Port() == 0 {
		return false
	}
	own := i.announced.gossip
	if own.Port() == 0 {
		own = netip.AddrPortFrom(own.Addr(), i.bound.gossip.Port())
	}
	allResolved := len(i.seeds) >= len(i.Cluster.Join)
	return allResolved && !slices.ContainsFunc(i.seeds, func(seed netip.AddrPort) bool { return seed != own })
}

// listensForCall reports whether the node is going to create or rejoin a cluster within callWait.
func (i *instance) listensForCall() bool {
	return i.foundingWait() == callWait && i.node.Ring() == nil
}

// holdRequests releases the requests that wait for i.startup, once the node serves or maxHold has
// passed. It returns when ctx is cancelled.
func (i *instance) holdRequests(ctx context.Context) error {
	holding, cancel := context.WithTimeout(ctx, timelimit.Of(maxHold))
	defer cancel()
	for range sleep.Ticks(holding, holdPoll) {
		if i.node.Serves() == nil {
			break
		}
	}
	close(i.startup)
	<-ctx.Done()
	return nil
}

// afterLostCluster returns the settings for a node that has lost contact with the cluster that it was
// joining. If that cluster has called it, the members may be behind a network partition. So they become
// its seeds, and it creates a cluster only if a majority of them has restarted empty too.
func (i *instance) afterLostCluster() start {
	next := i.again()
	next.rejoins = ""
	caller := i.pool.View().Network().Caller
	if caller == "" {
		return next
	}
	next.Cluster.Bootstrap = i.founds()
	next.Cluster.Join = i.knownSeeds()
	if !slices.Contains(next.Cluster.Join, caller) {
		next.Cluster.Join = append(next.Cluster.Join, caller)
	}
	return next
}
