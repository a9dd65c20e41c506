package membership

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// table holds the state of the other nodes, built from memberlist's events.
//
// memberlist returns pointers to nodes that it keeps modifying under its own lock. The pool therefore never
// asks it for its member list, and instead copies each node during a callback, while that lock is held. The
// table's methods make no blocking calls, so they are safe to use in those callbacks.
type table struct {
	mu     sync.Mutex // guards all below
	nodes  map[string]*record
	byBoot map[uint64]*record // the same records, as of the last snapshot
	loaded map[string]string  // gossip addresses by name, for saved nodes not yet seen in this run
	// foreign holds the IDs of the other clusters that this node has encountered, oldest first.
	foreign  []string
	seeds    []Seed          // see Pool.recognize
	resolved []netdiag.Seed  // the seeds' latest addresses, without outcomes
	members  map[string]bool // names of the nodes to remember while they are down; nil until keep is called
}

// maxForeign is how many other clusters are remembered.
const maxForeign = 16

// record is the table's entry for one node.
type record struct {
	node  Node // Status is unset; snapshot computes it.
	up    bool
	since time.Time // when up last changed
	// doubt is the time of the first unanswered probe since the node last responded, or zero if there is none.
	doubt time.Time
	// suspected is when this node or another was last known to suspect it; see refute.go.
	suspected time.Time
	packets   packets
	// goodbye is when the node last announced its shutdown; see restart.go.
	goodbye time.Time
}

func newTable() *table {
	return &table{nodes: make(map[string]*record), byBoot: make(map[uint64]*record)}
}

// recall adds the gossip addresses that an earlier run saved, keyed by node name.
func (t *table) recall(loaded map[string]string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.members != nil {
		maps.DeleteFunc(loaded, func(name, _ string) bool { return !t.members[name] })
	}
	t.loaded = loaded
}

// markUp records that a node is up, with its current address and metadata.
func (t *table) markUp(n Node, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.loaded, n.Name)
	r := t.nodes[n.Name]
	if r == nil || !r.up {
		r = &record{up: true, since: now}
		t.nodes[n.Name] = r
	}
	r.node = n
}

// hasRoom reports whether the table can accept a node. Known nodes and ring members are always accepted, and
// others only while the table has fewer than maxNodes entries.
func (t *table) hasRoom(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.nodes) < maxNodes || t.nodes[name] != nil || t.members[name]
}

// markDown records that a node is down.
func (t *table) markDown(name string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.nodes[name]; r != nil && r.up {
		r.up = false
		r.since = now
		r.packets = packets{}
	}
}

// noteMissedProbe records that a node did not answer a UDP probe.
func (t *table) noteMissedProbe(name string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.nodes[name]
	if r == nil {
		return
	}
	r.packets.misses++
	if r.doubt.IsZero() {
		r.doubt = now
	} else { // The previous probe has failed over TCP too.
		r.suspected = now
	}
}

// noteResponse records that a node has responded, so that it is no longer suspect.
func (t *table) noteResponse(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.nodes[name]; r != nil {
		r.doubt = time.Time{}
		r.packets.tcpOnly = r.packets.misses >= missesForNoUDP
	}
}

// noteForeign records contact with another cluster, and reports whether that cluster was unknown.
func (t *table) noteForeign(cluster string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.Contains(t.foreign, cluster) {
		return false
	}
	t.foreign = append(t.foreign, cluster)
	if len(t.foreign) > maxForeign {
		t.foreign = slices.Delete(t.foreign, 0, 1)
	}
	return true
}

// setSeeds records which nodes were found at the seed addresses.
func (t *table) setSeeds(seeds []Seed) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seeds = seeds
}

// foundSeeds returns the seeds recorded by setSeeds.
func (t *table) foundSeeds() []Seed {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.seeds
}

// resolve records the latest addresses of the seeds.
func (t *table) resolve(seeds []netdiag.Seed) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.resolved = seeds
}

// resolvedSeeds returns what resolve has recorded. The caller must not change it.
func (t *table) resolvedSeeds() []netdiag.Seed {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.resolved
}

// foreignClusters returns the IDs of the other clusters that this node has encountered.
func (t *table) foreignClusters() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.foreign)
}

// keep sets the nodes to remember while they are down. It discards the saved addresses of all other nodes that
// have not been seen in this run.
func (t *table) keep(members map[string]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.members = members
	maps.DeleteFunc(t.loaded, func(name, _ string) bool { return !members[name] })
}

// stays reports whether a node remains in the table however long it is down.
func (t *table) stays(r *record) bool {
	if t.members == nil {
		return r.node.Member
	}
	return t.members[r.node.Name]
}

// rules holds the parameters of table.snapshot.
type rules struct {
	cluster string        // this node's cluster ID; nodes of other clusters are dropped
	grace   time.Duration // time from a missed probe until the node is suspect
	keep    time.Duration // how long to remember a nonmember that is down
	probe   time.Duration // Timing.Probe
}

// snapshot returns the nodes with their status, unsorted, and the names of those that recently shut down
// gracefully. It first deletes expired nodes and nodes of other clusters from the table.
func (t *table) snapshot(now time.Time, by rules) (out []Node, stopped []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.nodes, func(_ string, r *record) bool {
		gone := !r.up && !t.stays(r) && now.Sub(r.since) > by.keep
		return gone || !SameCluster(by.cluster, r.node.Cluster)
	})
	out = make([]Node, 0, len(t.nodes)+1)
	clear(t.byBoot)
	for _, r := range t.nodes {
		t.byBoot[r.node.Boot] = r
		n := r.node
		switch {
		case !r.up:
			n.Status = Down
		case !r.doubt.IsZero() && now.Sub(r.doubt) > by.grace:
			n.Status = Suspect
			r.suspected = now
		default:
			n.Status = n.status()
		}
		out = append(out, n)
		if r.stoppedGracefully(now, by.probe) {
			stopped = append(stopped, n.Name)
		}
	}
	slices.Sort(stopped)
	return out, stopped
}

// addresses returns the last known gossip addresses of the nodes that are not up (absent), and of those that
// are (present).
func (t *table) addresses() (absent []string, present map[string]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	present = make(map[string]bool)
	for _, r := range t.nodes {
		if r.up {
			present[r.node.Gossip] = true
		} else {
			absent = append(absent, r.node.Gossip)
		}
	}
	return slices.AppendSeq(absent, maps.Values(t.loaded)), present
}

// known returns the name and address of every known node, sorted by name, for saving in the PeerStore.
func (t *table) known() []knownPeer {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make([]knownPeer, 0, len(t.nodes)+len(t.loaded))
	for name, r := range t.nodes {
		out = append(out, knownPeer{Name: name, Gossip: r.node.Gossip})
	}
	for name, addr := range t.loaded {
		out = append(out, knownPeer{Name: name, Gossip: addr})
	}
	slices.SortFunc(out, func(a, b knownPeer) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// expect adds a node that has not been met yet, so that it is dialed.
func (t *table) expect(n knownPeer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.loaded == nil {
		t.loaded = make(map[string]string)
	}
	t.loaded[n.Name] = n.Gossip
}

// missing returns the known nodes that are down or have failed their latest probe.
func (t *table) missing() []knownPeer {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []knownPeer
	for _, r := range t.nodes {
		if !r.up || !r.doubt.IsZero() {
			out = append(out, r.node.identity())
		}
	}
	for name, addr := range t.loaded {
		out = append(out, knownPeer{Name: name, Gossip: addr})
	}
	return out
}

// answersPackets reports whether a node is up, and UDP is known to work between it and this one.
func (t *table) answersPackets(n knownPeer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.nodes[n.Name]
	if r == nil || !r.up || r.node.Gossip != n.Gossip {
		return false
	}
	return r.packets.misses == 0 && !r.packets.last.IsZero()
}
