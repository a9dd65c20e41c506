package membership

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// table is what is known of the other nodes, from memberlist's events.
//
// memberlist hands out pointers to nodes that it goes on changing under a lock
// of its own, so each event's node is copied here while that lock is held, and
// memberlist is never asked for its members. No method of the table calls
// anything that could wait, so it may be used inside memberlist's callbacks.
type table struct {
	mu     sync.Mutex // guards all below
	nodes  map[string]*record
	byBoot map[uint64]*record // the same records, as of the last snapshot
	loaded map[string]string  // gossip addresses by name, of nodes of the last run not met yet
	// foreign is the other clusters that were met, the latest last.
	foreign  []string
	seeds    []Seed          // see Pool.recognize
	resolved []netdiag.Seed  // the seeds' latest addresses, without outcomes
	members  map[string]bool // by name, whom to know though they are down; nil before keep
}

// maxForeign is how many other clusters are remembered.
const maxForeign = 16

// record is one node of a table.
type record struct {
	node  Node // without Status
	up    bool
	since time.Time // when up last changed
	// doubt is when a probe of the node's went unanswered; zero since it was
	// last heard of.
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

// recall takes in the gossip addresses, by name, of nodes of an earlier life.
func (t *table) recall(loaded map[string]string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.members != nil {
		maps.DeleteFunc(loaded, func(name, _ string) bool { return !t.members[name] })
	}
	t.loaded = loaded
}

// see takes in a node that is up.
func (t *table) see(n Node, now time.Time) {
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

// hasRoom reports whether a node may be taken in: members of the ring always, and
// others as long as there are no more than maxNodes.
func (t *table) hasRoom(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.nodes) < maxNodes || t.nodes[name] != nil || t.members[name]
}

// lose takes in that a node is down.
func (t *table) lose(name string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.nodes[name]; r != nil && r.up {
		r.up = false
		r.since = now
		r.packets = packets{}
	}
}

// doubt takes in that a node did not answer a probe's packet.
func (t *table) doubt(name string, now time.Time) {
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

// hear takes in a sign of life.
func (t *table) hear(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.nodes[name]; r != nil {
		r.doubt = time.Time{}
		r.packets.tcpOnly = r.packets.misses >= missesForNoUDP
	}
}

// meet takes in that a node of another cluster was met, and reports whether that
// is new.
func (t *table) meet(cluster string) bool {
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

// tried notes who was found at the seeds.
func (t *table) tried(seeds []Seed) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seeds = seeds
}

// found returns who was found at the seeds.
func (t *table) found() []Seed {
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

// foreigners returns the other clusters that were met.
func (t *table) foreigners() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.foreign)
}

// keep notes of which nodes to know also when they are down, and forgets others
// that were not met since this node started.
func (t *table) keep(members map[string]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.members = members
	maps.DeleteFunc(t.loaded, func(name, _ string) bool { return !members[name] })
}

// stays reports whether a node is to be known for as long as it is down.
func (t *table) stays(r *record) bool {
	if t.members == nil {
		return r.node.Member
	}
	return t.members[r.node.Name]
}

// rules is what a snapshot of a table depends on.
type rules struct {
	cluster string        // nodes of others are left out
	grace   time.Duration // how old a doubt must be to make a suspect
	keep    time.Duration // how long a node stays that is down and was not in the ring
	probe   time.Duration // Timing.Probe
}

// snapshot returns the nodes with their status, in no order, and drops those
// for good that are gone or foreign. stopped is netdiag.Gossip.Stopped.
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

// addresses returns the last gossip addresses of all nodes that are known and not
// up, and present those of the others.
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

// known returns all nodes with an address, sorted by name: what a peers file
// holds.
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
