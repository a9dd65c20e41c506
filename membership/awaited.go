package membership

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/bootstrap"
)

// awaitedNodes tracks the nodes that may already have a ring, so that this node waits for them instead of
// bootstrapping a second cluster. They are the bootstrap candidates (NodeMeta.Founding), and the members of a
// cluster that this node is joining. A node is removed when it restarts without a cluster, and all are removed
// once this node is a member. The list is saved with the known peers. It is safe for concurrent use.
type awaitedNodes struct {
	mu    sync.Mutex             // guards the fields below
	nodes map[string]awaitedNode // by name
	// silentSince holds the time at which each awaited node was first found not to be running, by name.
	silentSince map[string]time.Time
	saved       []awaitedNode
	// wasMember keeps the list empty after this node has left its cluster.
	wasMember bool
}

// awaitedNode is a process that may have a ring.
type awaitedNode struct {
	Name    string `json:"name"`
	Boot    uint64 `json:"boot,string"`
	Durable bool   `json:"durable,omitempty"`
}

func newAwaitedNodes() *awaitedNodes {
	return &awaitedNodes{nodes: make(map[string]awaitedNode)}
}

// add adds a node, even if gossip has not reported it yet. It does nothing if the name is already listed.
func (a *awaitedNodes) add(n awaitedNode) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, known := a.nodes[n.Name]; !known {
		a.nodes[n.Name] = n
	}
}

// update records the state of the other nodes. member is NodeMeta.Member of this node.
func (a *awaitedNodes) update(member bool, others []Node, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.wasMember = a.wasMember || member
	if a.wasMember {
		clear(a.nodes)
		clear(a.silentSince)
		return
	}
	running := make(map[string]bool)
	for i := range others {
		n := &others[i]
		running[n.Name] = n.Status != Down && n.Status != Suspect
		switch {
		case n.Founding || isAdmitted(n.Cluster):
			a.nodes[n.Name] = awaitedNode{Name: n.Name, Boot: n.Boot, Durable: n.mayPersist()}
		case n.Cluster == "" && n.Boot > a.nodes[n.Name].Boot:
			delete(a.nodes, n.Name)
		}
	}
	silentSince := make(map[string]time.Time)
	for name := range a.nodes {
		if running[name] {
			continue
		}
		silentSince[name] = now
		if since, wasSilent := a.silentSince[name]; wasSilent {
			silentSince[name] = since
		}
	}
	a.silentSince = silentSince
}

// missing returns the nodes that were not running at the last update, sorted by name.
func (a *awaitedNodes) missing(timing *Timing, now time.Time) []bootstrap.Missing {
	a.mu.Lock()
	defer a.mu.Unlock()
	var missing []bootstrap.Missing
	for _, name := range slices.Sorted(maps.Keys(a.silentSince)) {
		overdue := now.Sub(a.silentSince[name]) > timing.overdue()
		missing = append(missing, bootstrap.Missing{Name: name, Durable: a.nodes[name].Durable, Overdue: overdue})
	}
	return missing
}

// all returns the nodes, sorted by name.
func (a *awaitedNodes) all() []awaitedNode {
	a.mu.Lock()
	defer a.mu.Unlock()
	var all []awaitedNode
	for _, name := range slices.Sorted(maps.Keys(a.nodes)) {
		all = append(all, a.nodes[name])
	}
	return all
}

// noteSaved records that the given list of nodes has been written to the PeerStore.
func (a *awaitedNodes) noteSaved(nodes []awaitedNode) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.saved = nodes
}

// isSaved reports whether every awaited node has been written to the PeerStore.
func (a *awaitedNodes) isSaved() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, n := range a.nodes {
		if !slices.Contains(a.saved, n) {
			return false
		}
	}
	return true
}
