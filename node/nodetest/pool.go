package nodetest

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/topology"
)

var _ topology.Pool = (*pool)(nil)

// pool is the simulated counterpart of membership.Pool for one process. g.mu guards all its fields.
type pool struct {
	g       *gossip
	name    string
	facts   membership.NodeMeta
	started time.Time
	known   map[string]*sighting // the other nodes, by name
	met     bool                 // It has gossiped with another node.
	alone   bool                 // No other node existed when it started.
	opening bool                 // Its node is still being created, so it does not gossip yet.
	gone    bool                 // Its process has exited.
	foreign map[string]bool      // the IDs of other clusters whose nodes it has met
	network netdiag.Gossip       // network diagnostics injected by a test
	view    *membership.View
	watches map[chan struct{}]struct{}
}

// sighting is one node's view of another node.
type sighting struct {
	node membership.Node // Its Status is the one that the other node reported.
	lost time.Time       // when it became unreachable, or zero if it is reachable
	down bool
}

// join creates the pool of a new process. The process starts to gossip after open.
func (g *gossip) join(name string, facts membership.NodeMeta, now time.Time) *pool {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, again := g.pools[name]
	p := &pool{
		g: g, name: name, facts: facts, started: now, opening: true,
		known:   make(map[string]*sighting),
		foreign: make(map[string]bool),
		alone:   len(g.pools) == 0 || (again && len(g.pools) == 1),
		watches: make(map[chan struct{}]struct{}),
	}
	g.pools[name] = p
	p.publish(now)
	return p
}

// open lets a process gossip.
func (g *gossip) open(p *pool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p.opening = false
}

// Run implements assembly.Pool.
func (p *pool) Run(ctx context.Context) error {
	p.g.open(p)
	<-ctx.Done()
	p.g.goodbye(p, time.Now())
	return nil
}

// gossipAddr returns the gossip address of a node.
func gossipAddr(name string) string { return name + ":2" }

// self returns the metadata and status that this node advertises.
func (p *pool) self() membership.Node {
	n := membership.Node{Name: p.name, Gossip: gossipAddr(p.name), NodeMeta: p.facts, Status: membership.Joining}
	if !p.joined(time.Now()) {
		return n
	}
	switch {
	case p.facts.Leaving:
		n.Status = membership.Leaving
	case p.facts.Member:
		n.Status = membership.Alive
	}
	return n
}

// joined reports whether the node has met another node or may proceed alone. The caller holds g.mu.
func (p *pool) joined(now time.Time) bool {
	may := p.facts.Founding || p.facts.Member || p.facts.Ring > 0
	hasWaitedEnough := may && now.Sub(p.started) >= p.g.detect
	return p.met || p.alone || hasWaitedEnough
}

// seeds returns every node that was ever started, because each is a seed of all others. The boot ID is set only
// for this node and the nodes that it knows.
func (p *pool) seeds() []membership.Seed {
	var out []membership.Seed
	for _, name := range slices.Sorted(maps.Keys(p.g.pools)) {
		seed := membership.Seed{Addr: gossipAddr(name)}
		switch {
		case name == p.name:
			seed.Boot = p.facts.Boot
		case p.known[name] != nil:
			seed.Boot = p.known[name].node.Boot
		}
		out = append(out, seed)
	}
	return out
}

// publish rebuilds the membership view, and wakes the watchers if it has changed.
func (p *pool) publish(now time.Time) {
	nodes := []membership.Node{p.self()}
	for name, seen := range p.known {
		n := seen.node
		if !membership.SameCluster(n.Cluster, p.facts.Cluster) {
			delete(p.known, name)
			if n.Cluster != "" {
				p.foreign[n.Cluster] = true
			}
			continue
		}
		switch {
		case seen.down:
			n.Status = membership.Down
		case !seen.lost.IsZero() && now.Sub(seen.lost) >= p.g.detect/2:
			n.Status = membership.Suspect
		}
		nodes = append(nodes, n)
	}
	next := membership.NewView(nodes, slices.Collect(maps.Keys(p.foreign))...).WithSeeds(p.seeds()).WithNetwork(p.network)
	if p.view != nil && p.view.Equal(next) {
		return
	}
	p.view = next
	for ch := range p.watches {
		sleep.Wake(ch)
	}
}

// View implements topology.Pool.
func (p *pool) View() *membership.View {
	p.g.mu.Lock()
	defer p.g.mu.Unlock()
	return p.view
}

// Watch implements topology.Pool.
func (p *pool) Watch() (<-chan struct{}, func()) {
	ch := make(chan struct{}, 1)
	p.g.mu.Lock()
	defer p.g.mu.Unlock()
	p.watches[ch] = struct{}{}
	return ch, func() {
		p.g.mu.Lock()
		defer p.g.mu.Unlock()
		delete(p.watches, ch)
	}
}

// Update implements topology.Pool.
func (p *pool) Update(change func(*membership.NodeMeta)) error {
	p.g.mu.Lock()
	defer p.g.mu.Unlock()
	change(&p.facts)
	p.publish(time.Now())
	return nil
}

// Keep implements topology.Pool. It does nothing, because simulated nodes always find each other.
func (p *pool) Keep([]string) {}

// Joined implements topology.Pool.
func (p *pool) Joined() bool {
	p.g.mu.Lock()
	defer p.g.mu.Unlock()
	return p.joined(time.Now())
}
