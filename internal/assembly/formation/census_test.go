package formation

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/ring"
)

// The census watches which clusters exist, and applies these rules from the documentation:
//
//  1. A cluster has an outage if a ring of it has lost two stores, or all that a majority needs. It may then lose
//     writes and need `thunderdb recover` (docs/use/guarantees.md, docs/operate/recover.md).
//  2. A node may create a cluster if every earlier one has lost the stores of all its members.
//  3. A node without seeds may also create one if no member could reach it while it listened (docs/reference/networks.md).
//  4. A node with seeds may also create one during an outage, because it cannot tell the empty nodes from new ones.
//  5. It may also create one if the earlier cluster still consists of its creator, and another node has restarted
//     since, and so forgotten to wait for that (docs/reference/networks.md).
//
// A run ends early after a split by rules 3 to 5, because only an operator can repair that.

// listenTime is how long a node without seeds listens for its cluster.
const listenTime = 2 * time.Second

type census struct {
	w        *world
	clusters map[string]*cluster
	// memberships holds the last known membership of each store, by storage ID.
	memberships map[uint64]membershipOf
	// drained holds the IDs of the stores that have left their cluster.
	drained map[uint64]bool
	// callingSince says, by node name, since when it has been a running member without a network fault.
	callingSince map[string]time.Time
}

type cluster struct {
	id      string
	created time.Time
	// grown says that it has had a second member.
	grown bool
	// inOutage lasts until all nodes are ready again.
	inOutage bool
	// lastOutage is when the cluster was last seen with too few stores.
	lastOutage time.Time
}

type membershipOf struct {
	cluster *cluster
	member  bool
}

func newCensus(w *world) *census {
	return &census{
		w:            w,
		clusters:     make(map[string]*cluster),
		memberships:  make(map[uint64]membershipOf),
		drained:      make(map[uint64]bool),
		callingSince: make(map[string]time.Time),
	}
}

// clusterID returns the ID of a ring's cluster, without the generation that a forced removal appends.
func clusterID(r *ring.Ring) string {
	id, _, _ := strings.Cut(r.Cluster(), ".")
	return id
}

// liveRings returns the rings that an instance uses, of which there are two during a rebalance.
func liveRings(i *instance) []*ring.Ring {
	if i == nil {
		return nil
	}
	return slices.DeleteFunc([]*ring.Ring{i.Node.Ring(), i.Node.NextRing()}, func(r *ring.Ring) bool { return r == nil })
}

// observe looks at all nodes. It fails the test if one has created a cluster that the rules forbid.
func (c *census) observe() {
	for _, m := range c.w.machines {
		if i := m.instance(); i != nil && i.storage() != 0 {
			m.storage = i.storage()
		}
	}
	for _, m := range c.w.machines {
		c.observeNode(m)
	}
}

func (c *census) observeNode(m *machine) {
	var current membershipOf
	for _, r := range liveRings(m.instance()) {
		if c.clusters[clusterID(r)] == nil {
			c.noteCreation(r)
		}
		current.cluster = c.clusters[clusterID(r)]
		current.cluster.grown = current.cluster.grown || len(r.Members()) > 1
		current.member = current.member || r.IndexOf(m.storage) >= 0
		if c.lacksStores(r) {
			current.cluster.inOutage = true
			current.cluster.lastOutage = time.Now()
		}
	}
	if m.instance() != nil {
		c.memberships[m.storage] = current
	}
	switch {
	case !current.member || m.stopping() || c.disturbed(m):
		delete(c.callingSince, m.name)
	case c.callingSince[m.name].IsZero():
		c.callingSince[m.name] = time.Now()
	}
	if c.disturbed(m) {
		m.lastDisturbed = time.Now()
	}
}

// disturbed reports whether a machine's process is running, but cut off or paused.
func (c *census) disturbed(m *machine) bool {
	return m.running != nil && (c.w.links.cutOff(m.ip) || c.w.net.Paused(m.ip.String()))
}

// lacksStores applies rule 1 to a ring.
func (c *census) lacksStores(r *ring.Ring) bool {
	lost := 0
	for _, member := range r.Members() {
		exists := slices.ContainsFunc(c.w.machines, func(m *machine) bool { return m.storage == member.Storage })
		if !exists && !c.drained[member.Storage] {
			lost++
		}
	}
	return lost >= 2 || 2*lost >= len(r.Members())
}

// noteCreation applies rules 2 to 5 to a new cluster, given its first ring.
func (c *census) noteCreation(r *ring.Ring) {
	id := clusterID(r)
	c.clusters[id] = &cluster{id: id, created: time.Now()}
	creator := c.firstMember(r)
	c.w.event("%s has created the cluster %s", creator.name, id)

	split := false
	for _, other := range c.w.machines {
		earlier := c.memberships[other.storage]
		if other.storage == 0 || !earlier.member || earlier.cluster.id == id {
			continue
		}
		split = true
		if c.w.plan.forbidsAnySplit || !c.mayMiss(creator, other) {
			c.w.t.Fatalf("%s has created the cluster %s, although %s is a member of %s", creator.name, id, other.name, earlier.cluster.id)
		}
	}
	if split {
		c.w.t.Skipf("%s has created a second cluster, as the documentation warns", creator.name)
	}
}

// firstMember returns the machine of a ring's first member.
func (c *census) firstMember(r *ring.Ring) *machine {
	at := slices.IndexFunc(c.w.machines, func(m *machine) bool { return m.name == r.Members()[0].Name })
	return c.w.machines[at]
}

// mayMiss reports whether rules 3 to 5 let a node create a cluster although another machine has a member of one.
func (c *census) mayMiss(creator, member *machine) bool {
	if i := creator.instance(); i == nil || len(i.join.Seeds) > 0 {
		earlier := c.memberships[member.storage].cluster
		hasForgotten := func(m *machine) bool { return m != member && m.restarted.After(earlier.created) }
		return earlier.inOutage || !earlier.grown && slices.ContainsFunc(c.w.machines, hasForgotten)
	}
	listenedSince := time.Now().Add(-listenTime - observeEvery)
	since, calls := c.callingSince[member.name]
	return !calls || since.After(listenedSince) || creator.lastDisturbed.After(listenedSince)
}

// noteExit records whether a process that has exited had left its cluster.
func (c *census) noteExit(m *machine) {
	i := m.instance()
	if i == nil {
		return
	}
	select {
	case <-i.Node.Left():
		c.drained[m.storage] = true
	default:
	}
}

// noteReady ends all outages.
func (c *census) noteReady() {
	for _, cl := range c.clusters {
		cl.inOutage = false
	}
}

// anyCluster returns nil once a cluster has been created.
func (c *census) anyCluster() error {
	if len(c.clusters) == 0 {
		return errors.New("no node has created one")
	}
	return nil
}

// survivorOfOutage returns a running member of a cluster that has an outage, or nil.
func (c *census) survivorOfOutage() *machine {
	for _, m := range c.w.machines {
		if own := c.memberships[m.storage]; m.instance() != nil && own.member && own.cluster.inOutage {
			return m
		}
	}
	return nil
}
