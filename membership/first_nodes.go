package membership

import (
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// maxFirstNodes bounds the first nodes. A cluster normally has one node without seeds, and a few seeds.
const maxFirstNodes = 8

// firstNodes remembers the nodes that are called even after they have left the ring; see call.go. It
// is safe for concurrent use.
type firstNodes struct {
	mu    sync.Mutex // guards nodes
	nodes []firstNode
}

// firstNode is a node without seeds, or else a seed of this node. A seed may run a release that does
// not announce NodeMeta.Seedless, or may be restarted without its own seeds.
type firstNode struct {
	knownPeer
	seedless bool
}

// replaces reports whether n is old after a restart with other settings. A node with seeds at another
// address may only share the host name, so old is still called.
func (n firstNode) replaces(old firstNode) bool {
	sameNode := n.Name == old.Name && (n.seedless || n.Gossip == old.Gossip)
	return sameNode && n != old
}

// update adds the first nodes among the nodes of this cluster. It drops those that are no seeds any
// more, and those that a running member replaces.
func (f *firstNodes) update(nodes []Node, seeds []netdiag.Seed) {
	isSeed := func(addr string) bool {
		return slices.ContainsFunc(seeds, func(seed netdiag.Seed) bool { return seed.Addr == addr })
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.nodes = slices.DeleteFunc(f.nodes, func(old firstNode) bool { return !old.seedless && !isSeed(old.Gossip) })
	for i := range nodes {
		n := &nodes[i]
		if n.Status == Down || !isAdmitted(n.Cluster) {
			continue
		}
		current := firstNode{knownPeer: n.identity(), seedless: n.Seedless}
		f.nodes = slices.DeleteFunc(f.nodes, current.replaces)
		if n.Seedless || isSeed(n.Gossip) {
			f.add(current)
		}
	}
}

// learn adds nodes without seeds that another member or an earlier run has known.
func (f *firstNodes) learn(nodes []knownPeer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range nodes {
		f.add(firstNode{knownPeer: n, seedless: true})
	}
}

// add adds a node unless its name is known. In a full list, a node without seeds replaces a seed, or
// else the oldest node. The caller holds mu.
func (f *firstNodes) add(n firstNode) {
	if slices.ContainsFunc(f.nodes, func(old firstNode) bool { return old.Name == n.Name }) {
		return
	}
	if len(f.nodes) == maxFirstNodes {
		if !n.seedless {
			return
		}
		replaced := max(0, slices.IndexFunc(f.nodes, func(old firstNode) bool { return !old.seedless }))
		f.nodes = slices.Delete(f.nodes, replaced, replaced+1)
	}
	f.nodes = append(f.nodes, n)
}

// all returns the first nodes in a new slice.
func (f *firstNodes) all() []knownPeer {
	return f.matching(func(firstNode) bool { return true })
}

// seedless returns the nodes without seeds in a new slice.
func (f *firstNodes) seedless() []knownPeer {
	return f.matching(func(n firstNode) bool { return n.seedless })
}

func (f *firstNodes) matching(wanted func(firstNode) bool) []knownPeer {
	f.mu.Lock()
	defer f.mu.Unlock()
	var found []knownPeer
	for _, n := range f.nodes {
		if wanted(n) {
			found = append(found, n.knownPeer)
		}
	}
	return found
}
