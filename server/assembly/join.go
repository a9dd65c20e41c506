package assembly

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
)

// This file turns a node's flags into the inputs of package bootstrap. A node without seeds may be the restarted
// first node of a cluster, so it listens for that cluster's call; see membership/call.go.

const (
	// seedWait is how long a node with seeds looks for a cluster to join, while enough of them are up.
	seedWait = 5 * time.Second
	// callWait is how long a node without seeds listens. Each member calls four times in that period.
	callWait = 2 * time.Second
	// maxHold bounds how long requests wait for the node to create or rejoin a cluster.
	maxHold  = 2 * callWait
	holdPoll = 10 * time.Millisecond
)

// Join says how a node finds its cluster. The first process of a node takes it from the settings, which
// server.Cluster describes. A later process takes it from [Restart].
type Join struct {
	Seeds     []string
	New       bool
	Temporary bool
	Bootstrap bool
	Expect    int
	Replicas  int
	Replace   []string

	// Seedless is the result of [Join.DependsOnCalls] for the node's first process. Later processes keep it, although
	// they get seeds.
	Seedless bool
	// Cluster is the ID of the cluster that an earlier process belonged to, or empty. The node joins no other
	// cluster, and creates none.
	Cluster string

	// peers is nil until the first call of ConfigurePool.
	peers *savedPeers
}

// MayBootstrap reports whether the node may create a cluster.
func (j *Join) MayBootstrap() bool {
	allowed := j.Bootstrap || j.Expect > 0 || len(j.Seeds) == 0
	return allowed && j.Cluster == ""
}

// DependsOnCalls reports whether only a call could lead the node back to its cluster. own is the node's announced
// gossip address, which has port 0 if it listens on a random port. resolved holds the addresses of the seeds.
func (j *Join) DependsOnCalls(own netip.AddrPort, resolved []netip.AddrPort) bool {
	if j.New || own.Port() == 0 { // No cluster can expect a node at a random port.
		return false
	}
	allResolved := len(resolved) >= len(j.Seeds)
	hasOtherSeed := slices.ContainsFunc(resolved, func(seed netip.AddrPort) bool { return seed != own })
	return allResolved && !hasOtherSeed
}

// ConfigurePool sets the fields of a gossip pool's configuration that follow from j. cfg.Known must be set.
// Afterward, j carries what the pool saves to the node's next process.
func (j *Join) ConfigurePool(cfg *membership.Config) {
	cfg.Seeds = j.Seeds
	j.Announce(&cfg.Facts)
	if j.peers == nil {
		j.peers = new(savedPeers)
	}
	j.peers.store = cfg.Known
	cfg.Known = j.peers
}

// Announce adds what the other nodes must know before they admit this one to its gossip metadata.
func (j *Join) Announce(meta *membership.NodeMeta) {
	meta.Seedless = j.Seedless
	if j.Cluster != "" {
		meta.Cluster = membership.Newcomer(j.Cluster)
	}
}

// bootstrapWait returns how long the node waits before it creates a cluster.
func (j *Join) bootstrapWait() time.Duration {
	switch {
	case len(j.Seeds) > 0 || j.Expect > 1:
		return seedWait
	case j.Seedless:
		return callWait
	}
	return 0
}

// expectsOthers reports whether a cluster of only this node is incomplete.
func (j *Join) expectsOthers() bool {
	if j.Replicas > 0 || j.Expect > 1 {
		return true
	}
	// With an Expect of 1, one seed stands for the node itself, as in a StatefulSet of one pod.
	return len(j.Seeds) > j.Expect
}

// configure sets the fields of a node's configuration that follow from j.
func (j *Join) configure(cfg *node.Config) {
	cfg.Others = j.expectsOthers()
	cfg.Ring.Founder = j.MayBootstrap()
	cfg.Ring.FoundingWait = j.bootstrapWait()
	cfg.Ring.Temporary = j.Temporary
	cfg.Ring.Expect = j.Expect
	cfg.Ring.Replicas = j.Replicas
	cfg.Ring.Replace = j.Replace
}

// listensForCall reports whether the node is going to create or rejoin a cluster within callWait.
func (p *Process) listensForCall() bool {
	return p.cfg.Join.bootstrapWait() == callWait && p.Node.Ring() == nil
}

// holdRequests releases the requests that wait for p.startup, once the node serves or maxHold has
// passed. It returns when ctx is canceled.
func (p *Process) holdRequests(ctx context.Context) error {
	holding, cancel := context.WithTimeout(ctx, timelimit.Of(maxHold))
	defer cancel()
	for range sleep.Ticks(holding, holdPoll) {
		if p.Node.Serves() == nil && p.Node.AwaitedData() == nil {
			break
		}
	}
	close(p.startup)
	<-ctx.Done()
	return nil
}
