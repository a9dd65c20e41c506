package membership

import (
	"cmp"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// maxFirstNodes limits the size of firstNodes. A cluster normally has one node without seeds, and a few seeds.
const maxFirstNodes = 8

// firstNodes remembers the nodes that may be unable to find the cluster after a restart. Members keep inviting
// them to rejoin, even after they have left the ring; see call.go. It is safe for concurrent use.
type firstNodes struct {
	mu    sync.Mutex // guards nodes
	nodes []firstNode
}

// firstNode is either a node without seeds, or one of this node's seeds. Seeds are included because they may
// be restarted without seeds of their own.
type firstNode struct {
	knownPeer
	// DNSName is the seed that has last resolved to the node, as in --join. It is empty if no DNS name has.
	DNSName  string `json:"dns_name,omitempty"`
	seedless bool
}

// invalid reports whether the name, the address or the DNS name is malformed.
func (n firstNode) invalid() bool {
	return n.knownPeer.invalid() || (n.DNSName != "" && CheckSeed(n.DNSName) != nil)
}

// replaces reports whether n is the same node as old, perhaps after a restart. A node that has seeds never
// replaces a seedless one at a different address, because the two may merely have the same host name.
func (n firstNode) replaces(old firstNode) bool {
	return n.Name == old.Name && (n.seedless || !old.seedless || n.Gossip == old.Gossip)
}

// seedAt reports whether a seed resolves to an address, and returns that seed if it is a DNS name.
func seedAt(seeds []netdiag.Seed, addr string) (dnsName string, found bool) {
	for _, seed := range seeds {
		if seed.Addr == addr && seed.Listed {
			return seed.Given, true
		}
		found = found || seed.Addr == addr
	}
	return "", found
}

// update adds the running members that are seedless or are seeds of this node, and refreshes existing entries.
func (f *firstNodes) update(nodes []Node, seeds []netdiag.Seed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range nodes {
		n := &nodes[i]
		if n.Status == Down || !isAdmitted(n.Cluster) {
			continue
		}
		dnsName, isSeed := seedAt(seeds, n.Gossip)
		current := firstNode{knownPeer: n.identity(), DNSName: dnsName, seedless: n.Seedless}
		if at := slices.IndexFunc(f.nodes, current.replaces); at >= 0 {
			current.DNSName = cmp.Or(dnsName, f.nodes[at].DNSName) // DNS may lag behind, or fail.
			f.nodes[at] = current
		} else if n.Seedless || isSeed {
			f.add(current)
		}
	}
}

// learn adds seedless nodes that were reported by another member or saved by an earlier run.
func (f *firstNodes) learn(nodes []firstNode) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range nodes {
		n.seedless = true
		if at := slices.IndexFunc(f.nodes, n.replaces); at >= 0 {
			f.nodes[at].DNSName = cmp.Or(f.nodes[at].DNSName, n.DNSName)
		} else {
			f.add(n)
		}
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
func (f *firstNodes) all() []firstNode {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.nodes)
}

// seedless returns the nodes without seeds in a new slice.
func (f *firstNodes) seedless() []firstNode {
	return slices.DeleteFunc(f.all(), func(n firstNode) bool { return !n.seedless })
}
