package discovery

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/redis/roster"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

// The code in slots*.go presents the nodes as the masters of a Redis Cluster. Any node serves any key, so the slots
// only spread clients' requests, and nodes need not agree on them (slots_map.go).
//
// Cluster clients add up the listings of all masters. So nodes tell each other which clients have fetched
// a map (slots_clients.go), and one master, the client's lister, answers for all. In any doubt a node answers in
// full, because a repeated key does less harm than a missing one. See docs/design/redis-cluster.md.
//
// It serves only the deprecated flag --redis-cluster. Nodes with cluster ports use a ShardTracker.

const (
	slotPollInterval = 100 * time.Millisecond
	renewInterval    = 5 * time.Second
	// mapPatience is how long a client waits for a map. Heartbeats lag behind a node that has just started.
	mapPatience = time.Second
	// maxAnnounced limits the clients in one message.
	maxAnnounced = 1024
)

// Peers reaches the Directories of all nodes; see [roster.Roster].
type Peers interface {
	Count(ctx context.Context, q roster.Query, n int) ([]int, error)
	CountAt(ctx context.Context, member string, q roster.Query) (count int, answered bool)
}

// SlotConfig describes a SlotDirectory.
type SlotConfig struct {
	// View returns the nodes and their health.
	View  func(ctx context.Context) View
	Peers Peers
	// Connected returns the IDs of the clients that are connected to this node. It may repeat them.
	Connected func() []uint64
}

// Topology is the latest map that had any masters. It must not be modified.
type Topology struct {
	SlotMap
	// LostMaster is when a master's address last disappeared, or zero.
	LostMaster time.Time
}

// SlotDirectory is one node's knowledge of slots and cluster clients. It is safe for concurrent use.
type SlotDirectory struct {
	cfg      SlotConfig
	topology atomic.Pointer[Topology]
	changed  chan struct{} // capacity 1
	clients  registry
	// advertised marks the slots that any client has been told to send to this node.
	advertised [keyhash.Slots]atomic.Bool
}

// NewSlotDirectory returns a SlotDirectory that knows no masters yet.
func NewSlotDirectory(cfg SlotConfig) *SlotDirectory {
	d := &SlotDirectory{cfg: cfg, changed: make(chan struct{}, 1)}
	d.topology.Store(new(Topology))
	return d
}

// Run follows the nodes' health and renews the leases of connected clients, until ctx ends.
func (d *SlotDirectory) Run(ctx context.Context) {
	var polling sync.WaitGroup
	defer polling.Wait()
	polling.Go(func() {
		for range sleep.Ticks(ctx, slotPollInterval) {
			d.refresh(ctx)
		}
	})
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.changed: // a new master knows no clients
		case <-time.After(renewInterval):
		}
		d.renewConnected(ctx)
		d.clients.expire()
	}
}

// Topology never blocks, and never returns nil.
func (d *SlotDirectory) Topology() *Topology { return d.topology.Load() }

func (d *SlotDirectory) refresh(ctx context.Context) SlotMap {
	for {
		old := d.Topology() // before the view, so that an older view never replaces a newer one
		m := assignSlots(d.cfg.View(ctx))
		if len(m.Masters) == 0 || slices.Equal(m.Masters, old.Masters) {
			return m
		}
		next := &Topology{SlotMap: m, LostMaster: old.LostMaster}
		if m.lacksAddressOf(old.SlotMap) {
			next.LostMaster = time.Now()
		}
		if d.topology.CompareAndSwap(old, next) {
			sleep.Wake(d.changed)
			return m
		}
	}
}

// Current returns the map. If that has no masters, it first waits briefly for some.
func (d *SlotDirectory) Current(ctx context.Context) SlotMap {
	deadline := time.Now().Add(mapPatience)
	m := d.refresh(ctx)
	for len(m.Masters) == 0 && time.Now().Before(deadline) && sleep.For(ctx, slotPollInterval) {
		m = d.refresh(ctx)
	}
	return m
}

// MapFor is Current for a cluster client, which all responsive nodes know when it returns. The client's
// lister comes first, because redis-py sends KEYS and DBSIZE only to that entry.
func (d *SlotDirectory) MapFor(ctx context.Context, client uint64) SlotMap {
	if m := d.Current(ctx); len(m.Masters) == 0 {
		return m
	}
	t := d.Topology()
	entry, _ := d.clients.find(client)
	c := entry.ClusterClient
	if t.index(c.Lister) < 0 {
		c = roster.ClusterClient{ID: client, Lister: t.Masters[0].Name, Epoch: c.Epoch + 1}
	}
	othersKnow := c == entry.ClusterClient && entry.announced == t && time.Since(entry.renewed) < renewInterval
	if !othersKnow {
		d.announce(ctx, roster.Announcement{Clients: []roster.ClusterClient{c}, Masters: t.names()})
		d.clients.renew(c, t)
	}
	return t.startingWith(c.Lister)
}

func (d *SlotDirectory) renewConnected(ctx context.Context) {
	ids := d.cfg.Connected()
	slices.Sort(ids)
	var clients []roster.ClusterClient
	for _, id := range slices.Compact(ids) {
		if entry, known := d.clients.find(id); known {
			clients = append(clients, entry.ClusterClient)
		}
	}
	for part := range slices.Chunk(clients, maxAnnounced) {
		d.announce(ctx, roster.Announcement{Clients: part})
	}
}

// announce calls Learn on all nodes, including this one.
func (d *SlotDirectory) announce(ctx context.Context, a roster.Announcement) {
	_, _ = d.cfg.Peers.Count(ctx, roster.Query{Verb: roster.AnnounceClients, Announcement: &a}, 0) // the next renewal repeats it
}

// Learn applies any node's announcement.
func (d *SlotDirectory) Learn(a *roster.Announcement) {
	for _, c := range a.Clients {
		d.clients.renew(c, nil)
	}
	if i := slices.Index(a.Masters, d.Topology().Self); i >= 0 {
		first, last := rangeOf(i, len(a.Masters))
		for slot := first; slot <= last; slot++ {
			d.advertised[slot].Store(true)
		}
	}
}

// Knows reports whether a client has fetched a map from any node.
func (d *SlotDirectory) Knows(client uint64) bool {
	_, known := d.clients.find(client)
	return known
}

// Expects reports whether a cluster client may send a slot's keys to this node, by the current map or an older one.
func (d *SlotDirectory) Expects(slot int) bool {
	if d.advertised[slot].Load() {
		return true
	}
	own, isMaster := d.Topology().Own()
	return isMaster && own.First <= slot && slot <= own.Last
}

// ListsFor reports whether this node answers a client's listings without asking another.
func (d *SlotDirectory) ListsFor(client uint64) bool { return d.otherLister(client) == "" }

// otherLister returns the client's lister if that is another master than this one, and otherwise "".
func (d *SlotDirectory) otherLister(client uint64) string {
	t := d.Topology()
	entry, known := d.clients.find(client)
	bothAreMasters := t.index(t.Self) >= 0 && t.index(entry.Lister) >= 0
	if !known || !bothAreMasters || entry.Lister == t.Self {
		return ""
	}
	return entry.Lister
}

// ListedElsewhere reports whether a client gets the keys that match a pattern from another master, so that
// this one should return none.
func (d *SlotDirectory) ListedElsewhere(ctx context.Context, client uint64, pattern string) bool {
	// Clients may send a pattern with a hash tag only to the master of that tag.
	if tag, ok := keyhash.Tag(pattern); ok && !strings.ContainsAny(tag, `*?[\`) {
		_, isMaster := d.Topology().Own()
		return isMaster && d.Knows(client) && !d.Expects(keyhash.Slot(pattern))
	}
	lister := d.otherLister(client)
	if lister == "" {
		return false
	}
	confirmed, _ := d.cfg.Peers.CountAt(ctx, lister, roster.Query{Verb: roster.ListsFor, Client: client})
	return confirmed > 0
}
