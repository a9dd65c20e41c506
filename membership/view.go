package membership

import (
	"slices"
	"sort"
	"strings"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// Status is what the pool makes of a node.
type Status string

// The statuses, as they stand in the contract with users.
const (
	// Alive is a member of the ring that is up.
	Alive Status = "alive"
	// Suspect is a node that did not answer this node's last probe. Unless it
	// answers soon it is Down.
	Suspect Status = "suspect"
	// Down is a node that was up and is no longer.
	Down Status = "down"
	// Joining is a node that is up and not in the ring, or one that has not
	// found out yet whether its name is free.
	Joining Status = "joining"
	// Leaving is a node that is up and says that it leaves.
	Leaving Status = "leaving"
)

// Node is one node of the pool.
type Node struct {
	Name   string
	Gossip string // host:port of its gossip; the host is an IP
	NodeMeta
	Status Status
	// Facts equals NodeMeta in the nodes of a View.
	//
	// Deprecated: Use NodeMeta.
	Facts Facts
}

func (n *Node) identity() knownPeer { return knownPeer{Name: n.Name, Gossip: n.Gossip} }

// View is what the pool looked like at one moment. It never changes.
type View struct {
	nodes   []Node   // sorted by name, each name once
	foreign []string // sorted, each once
	seeds   []Seed

	incompatible []Incompatible
	network      netdiag.Gossip
	findings     findings
}

// NewView returns a view of nodes, whose names differ, and of the identities of
// other clusters that were met. It keeps both slices, and sorts them.
func NewView(nodes []Node, foreign ...string) *View {
	slices.SortFunc(nodes, func(a, b Node) int { return strings.Compare(a.Name, b.Name) })
	slices.Sort(foreign)
	mirrorFacts(nodes)
	return &View{nodes: nodes, foreign: foreign}
}

// WithSeeds returns a view that shows the same, and seeds.
func (v *View) WithSeeds(seeds []Seed) *View {
	next := *v
	next.seeds = seeds
	return &next
}

// WithNetwork returns a view that shows the same, and network.
func (v *View) WithNetwork(network netdiag.Gossip) *View {
	next := *v
	next.network = network
	return &next
}

// Network returns what the pool has observed of its seeds and of the links to other nodes. It is for
// package node, and the caller must not change it.
func (v *View) Network() *netdiag.Gossip { return &v.network }

// Incompatible returns the nodes of incompatible versions that were seen recently. The caller
// must not change them.
func (v *View) Incompatible() []Incompatible { return v.incompatible }

// Seeds returns who was found at the seeds of a node that knows no cluster, this node
// included where it is one of them. The caller must not change them.
func (v *View) Seeds() []Seed { return v.seeds }

// Equal reports whether two views show the same.
func (v *View) Equal(o *View) bool {
	return slices.Equal(v.nodes, o.nodes) && slices.Equal(v.foreign, o.foreign) && slices.Equal(v.seeds, o.seeds) &&
		slices.Equal(v.incompatible, o.incompatible) && v.network.Equal(&o.network) && v.findings.equal(&o.findings)
}

// Foreign returns the identities of the other clusters of which this node has met
// nodes since it started, the latest few, sorted. The caller must not change
// them.
func (v *View) Foreign() []string { return v.foreign }

// Nodes returns all nodes, this one included, sorted by name. The caller must
// not change them.
func (v *View) Nodes() []Node { return v.nodes }

// Find returns the node of that name, and whether there is one.
func (v *View) Find(name string) (Node, bool) {
	// By index, for a Node is large, and slices.BinarySearchFunc copies one at each step.
	i, ok := sort.Find(len(v.nodes), func(i int) int { return strings.Compare(name, v.nodes[i].Name) })
	if !ok {
		return Node{}, false
	}
	return v.nodes[i], true
}

// status returns what a node that is up looks like from its own words.
func (f *NodeMeta) status() Status {
	switch {
	case f.Leaving:
		return Leaving
	case f.Member:
		return Alive
	}
	return Joining
}
