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

// pool is a process's place in the gossip pool: what a membership.Pool is in
// production. Gossip's mu guards all of it.
type pool struct {
	g       *gossip
	name    string
	facts   membership.NodeMeta
	started time.Time
	known   map[string]*sighting // of the others
	met     bool                 // somebody has let it in
	alone   bool                 // there was nobody to ask when it started
	opening bool                 // its node is still being created, and a server gossips only after that
	gone    bool                 // its process has ended
	foreign map[string]bool      // other clusters of which it has met nodes
	network netdiag.Gossip       // as a test has set it
	view    *membership.View
	watches map[chan struct{}]struct{}
}

// sighting is what a node knows of another.
type sighting struct {
	node membership.Node // Status is what it says of itself
	lost time.Time       // since when it is out of reach; zero: it is not
	down bool
}

// join takes a new process into gossip.
func (g *gossip) join(name string, facts membership.NodeMeta, now time.Time) *pool {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, again := g.pools[name]
	p := &pool{
		g: g, name: name, facts: facts, started: now, opening: true,
		known:   make(map[string]*sighting),
		foreign: make(map[string]bool),
		alone:   len(g.pools) == 0 || again && len(g.pools) == 1,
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

// self is what the node says of itself.
func (p *pool) self() membership.Node {
	n := membership.Node{Name: p.name, Gossip: gossipAddr(p.name), NodeMeta: p.facts, Status: membership.Joining}
	switch {
	case !p.joined(time.Now()):
	case p.facts.Leaving:
		n.Status = membership.Leaving
	case p.facts.Member:
		n.Status = membership.Alive
	}
	return n
}

// joined is Joined for who has the lock.
func (p *pool) joined(now time.Time) bool {
	may := p.facts.Founding || p.facts.Member || p.facts.Ring > 0
	return p.met || p.alone || may && now.Sub(p.started) >= p.g.detect
}

// seeds returns all whom gossip has known, for they are the seeds of every node, and
// who of them this one has met.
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

// publish makes a view of what is known, and tells the watchers if it is new.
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

// Keep implements topology.Pool. Nothing is looked for here anyway.
func (p *pool) Keep([]string) {}

// Joined implements topology.Pool.
func (p *pool) Joined() bool {
	p.g.mu.Lock()
	defer p.g.mu.Unlock()
	return p.joined(time.Now())
}
