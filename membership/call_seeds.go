package membership

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
)

// This file finds nodes that have returned at a new address (rule 3 in call.go). It resolves the seeds in every
// round, because a node without seeds waits for a call for less than Timing.Rejoin, and DNS may list its new
// address only when it starts.

// callSeeds resolves the seeds, and sends calls to their addresses in case a known node has moved there. up
// lists the other running nodes. The goroutines that it starts are added to the WaitGroup.
func (p *Pool) callSeeds(ctx context.Context, up []knownPeer, calling *sync.WaitGroup) {
	search := newSeedSearch(p.first.all(), append(slices.Clone(up), p.identity()), p.table.missing())
	for _, seed := range search.seeds(p.cfg.Seeds) {
		calling.Go(func() {
			addrs, _ := p.resolve(ctx, seed) // The regular dials report a seed that does not resolve.
			for _, callee := range search.callees(seed, p.ofOwnFamily(addrs)) {
				calling.Go(func() { p.call(callMessage{From: p.identity(), To: callee}) })
			}
		})
	}
}

// seedSearch is what a member knows at the start of a round of calls.
type seedSearch struct {
	first []firstNode
	// running holds the nodes that answer probes, including this one.
	running []knownPeer
	// absent holds the other known nodes, with their last addresses.
	absent []knownPeer
}

// newSeedSearch returns the state for one round of calls. It retains and modifies the slices passed to it.
func newSeedSearch(first []firstNode, up, missing []knownPeer) *seedSearch {
	s := &seedSearch{first: first, absent: missing}
	s.running = slices.DeleteFunc(up, func(n knownPeer) bool { return slices.Contains(missing, n) })
	for _, n := range first {
		if !hasName(s.running, n.Name) && !hasName(s.absent, n.Name) {
			s.absent = append(s.absent, n.knownPeer)
		}
	}
	return s
}

func hasName(nodes []knownPeer, name string) bool {
	return slices.ContainsFunc(nodes, func(n knownPeer) bool { return n.Name == name })
}

// seeds returns the seeds to resolve, given this node's own. A healthy cluster whose nodes all have seeds needs none.
func (s *seedSearch) seeds(own []string) []string {
	var seeds []string
	if len(s.absent) > 0 {
		seeds = slices.Clone(own)
	}
	for _, n := range s.first {
		if n.seedless && n.DNSName != "" && !slices.Contains(seeds, n.DNSName) {
			seeds = append(seeds, n.DNSName)
		}
	}
	return seeds
}

// callees returns up to maxDials name-address pairs to call, given the addresses that a seed resolves to. It
// skips the addresses of running nodes. It prefers the names of nodes that this seed has resolved to before,
// and fills up with a random sample of absent nodes.
func (s *seedSearch) callees(seed string, addrs []string) []knownPeer {
	var likely, possible []knownPeer
	for _, addr := range addrs {
		if slices.ContainsFunc(s.running, func(n knownPeer) bool { return n.Gossip == addr }) {
			continue
		}
		for _, n := range s.first {
			if n.DNSName == seed && !slices.Contains(addrs, n.Gossip) {
				likely = append(likely, knownPeer{Name: n.Name, Gossip: addr})
			}
		}
		for _, n := range s.absent {
			// Rule 1 covers a node's last address.
			if callee := (knownPeer{Name: n.Name, Gossip: addr}); callee != n && !slices.Contains(likely, callee) {
				possible = append(possible, callee)
			}
		}
	}
	callees := sample(likely, maxDials)
	return append(callees, sample(possible, maxDials-len(callees))...)
}

// sample shuffles nodes, and returns at most limit of them.
func sample[T any](nodes []T, limit int) []T {
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:min(len(nodes), limit)]
}
