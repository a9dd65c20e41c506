package nodetest

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/membership"
)

// Parameters of the simulated gossip.
const (
	gossipTick = 50 * time.Millisecond // the interval between gossip rounds
	gossipLuck = 0.5                   // the probability that changed metadata reaches a given node in one round
	gossipKeep = 30 * time.Second      // how long an unreachable node is remembered if it is not a member
)

// gossip simulates failure detection and metadata exchange for all nodes. It sends no packets, but asks the
// network which nodes can reach each other. Because real gossip uses indirect probes, two nodes see each other
// as long as any chain of live nodes connects them.
type gossip struct {
	net    *Network
	detect time.Duration // how long a node is unreachable before it is declared down

	mu    sync.Mutex // guards what follows, and all pools
	dice  *rand.Rand
	pools map[string]*pool // the pool of each node's latest process, by name
}

func newGossip(net *Network, detect time.Duration, seed uint64) *gossip {
	return &gossip{
		net: net, detect: detect,
		dice:  rand.New(rand.NewPCG(seed, 2)),
		pools: make(map[string]*pool),
	}
}

// run performs a gossip round on every tick until ctx is done.
func (g *gossip) run(ctx context.Context) {
	g.talk(time.Now())
	for range sleep.Ticks(ctx, gossipTick) {
		g.talk(time.Now())
	}
}

// talk performs one gossip round within each group of connected nodes.
func (g *gossip) talk(now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, group := range g.groups() {
		for _, name := range group {
			g.hear(g.pools[name], group, now)
		}
	}
}

// groups divides the running, unpaused nodes into connected components. The names are sorted, so that every run
// draws its random numbers in the same order.
func (g *gossip) groups() [][]string {
	var left []string
	for name, p := range g.pools {
		if !p.opening && !p.gone && !g.net.Paused(name) {
			left = append(left, name)
		}
	}
	slices.Sort(left)
	var out [][]string
	for len(left) > 0 {
		group := left[:1:1]
		left = left[1:]
		for i := 0; i < len(group); i++ {
			left = slices.DeleteFunc(left, func(name string) bool {
				met := g.net.Reaches(group[i], name)
				if met {
					group = append(group, name)
				}
				return met
			})
		}
		slices.Sort(group)
		out = append(out, group)
	}
	return out
}

// hear updates p's view after a gossip round. The nodes in group are reachable, and all others are not.
func (g *gossip) hear(p *pool, group []string, now time.Time) {
	for _, name := range group {
		if name == p.name {
			continue
		}
		p.met = true
		other := g.pools[name]
		seen := p.known[name]
		if p.facts.Cluster == "" && other.facts.Cluster != "" { // Every node is a seed of every other node.
			p.facts.Cluster = membership.Newcomer(other.facts.Cluster)
		}
		notSeenUp := seen == nil || seen.down
		if notSeenUp || (seen.node.NodeMeta != other.facts && g.dice.Float64() < gossipLuck) {
			seen = &sighting{node: other.self()}
			p.known[name] = seen
		}
		seen.lost = time.Time{}
	}
	for name, seen := range p.known {
		if slices.Contains(group, name) {
			continue
		}
		if seen.lost.IsZero() {
			seen.lost = now
		}
		seen.down = seen.down || now.Sub(seen.lost) >= g.detect
		if seen.down && !seen.node.Member && now.Sub(seen.lost) > gossipKeep {
			delete(p.known, name)
		}
	}
	p.publish(now)
}

// crash removes a node from gossip without notice, so the others have to detect its failure.
func (g *gossip) crash(p *pool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p.gone = true
}

// goodbye removes a node from gossip gracefully: the nodes that it can reach mark it down immediately.
func (g *gossip) goodbye(p *pool, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.gone { // Its name may belong to a later process now.
		return
	}
	for _, group := range g.groups() {
		if !slices.Contains(group, p.name) {
			continue
		}
		for _, name := range group {
			if seen := g.pools[name].known[p.name]; seen != nil {
				seen.down = true
				seen.lost = now
				g.pools[name].publish(now)
			}
		}
	}
	p.gone = true
}
