package formation

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// The census watches which clusters exist, and applies these rules from the documentation:
//
//  1. A cluster has an outage if a ring of it has lost two stores, or all that a majority needs. It may then lose
//     writes and need `thunderdb recover` (docs/use/guarantees.md, docs/operate/recover.md).
//  2. A node may create a cluster if every earlier one has lost the stores of all its members.
//  3. Any other new cluster is a split, which fails the test unless excuse_test.go excuses it. The run then ends
//     early, because only an operator can repair a split.

type census struct {
	w        *world
	clusters map[string]*cluster
	// memberships holds the last known membership of each store, by storage ID.
	memberships map[uint64]membershipOf
	// drained holds the IDs of the stores that have left their cluster.
	drained map[uint64]bool
	// callingSince says, by node name, since when it has been a running member without a network fault.
	callingSince map[string]time.Time
	// metAt holds the addresses at which each store has had other members.
	metAt map[meeting]bool
}

type meeting struct {
	storage uint64
	addr    netip.Addr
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
	// rings holds the node's rings. During a rebalance it starts with the last settled one, which stays live after
	// reads have moved.
	rings []*ring.Ring
}

func newCensus(w *world) *census {
	return &census{
		w:            w,
		clusters:     make(map[string]*cluster),
		memberships:  make(map[uint64]membershipOf),
		drained:      make(map[uint64]bool),
		metAt:        make(map[meeting]bool),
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
		c.noteMeetings(m, r)
		if c.lacksStores(r) {
			current.cluster.lastOutage = time.Now()
		}
	}
	if m.instance() != nil {
		current.rings = liveRings(m.instance())
		if earlier := c.memberships[m.storage].rings; len(current.rings) > 1 && len(earlier) > 0 {
			current.rings = slices.Insert(current.rings, 0, earlier[0])
		}
		c.memberships[m.storage] = current
	}
	// A stopped member counts too, because stores can be lost while no member runs.
	if known := c.memberships[m.storage]; m.storage != 0 && slices.ContainsFunc(known.rings, c.lacksStores) {
		known.cluster.inOutage = true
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

// noteMeetings records the addresses of a ring's members that a running node has seen.
func (c *census) noteMeetings(m *machine, r *ring.Ring) {
	for _, seen := range m.instance().pool.View().Nodes() {
		if r.IndexOf(seen.Storage) >= 0 {
			c.metAt[meeting{m.storage, netip.MustParseAddrPort(seen.Gossip).Addr()}] = true
		}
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

// noteCreation applies rules 2 and 3 to a new cluster, given its first ring.
func (c *census) noteCreation(r *ring.Ring) {
	id := clusterID(r)
	c.clusters[id] = &cluster{id: id, created: time.Now()}
	creator := c.firstMember(r)
	c.w.event("%s has created the cluster %s", creator.name, id)

	var members []*machine
	for _, other := range c.w.machines {
		earlier := c.memberships[other.storage]
		if other.storage != 0 && earlier.member && earlier.cluster.id != id {
			members = append(members, other)
		}
	}
	if len(members) == 0 {
		return
	}
	why := c.excuseFor(creator, members)
	if why == noExcuse || c.w.plan.forbidsAnySplit {
		c.w.t.Fatalf("%s has created the cluster %s, although %s is a member of another", creator.name, id, members[0].name)
	}
	kind := "without"
	if len(creator.join().Seeds) > 0 {
		kind = "with"
	}
	simnet.Excuse(c.w.t, fmt.Sprintf("a second cluster from a node %s seeds: %s", kind, why))
}

// firstMember returns the machine of a ring's first member.
func (c *census) firstMember(r *ring.Ring) *machine {
	at := slices.IndexFunc(c.w.machines, func(m *machine) bool { return m.name == r.Members()[0].Name })
	return c.w.machines[at]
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
