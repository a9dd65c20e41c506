package peer

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// Pool provides the nodes known through gossip and their addresses, and signals when they change.
type Pool interface {
	View() *membership.View
	Watch() (changed <-chan struct{}, stop func())
}

// Directory keeps a [Client] for each other node in the gossip pool, and replaces it when the node restarts or
// changes its address. It is safe for concurrent use.
type Directory struct {
	cfg  ClientConfig
	pool Pool
	// changed is called when a node appears, restarts, or goes down or up.
	changed func()
	// links is an immutable map that is replaced when the pool changes, so that routing needs no lock.
	links  atomic.Pointer[map[string]*link]
	cutOff atomic.Bool
	speed  ownSpeed
}

// link holds the client for one node, and that node's state according to gossip.
type link struct {
	*Client
	addr    string
	boot    uint64 // boot ID of the node's process
	storage uint64 // ID of the node's store
	down    bool   // whether gossip reports the node as down
	member  bool   // whether the node is a member of the ring
}

// NewDirectory returns an empty directory, which [Directory.Run] keeps up to date. changed is called when a
// node appears, restarts, or goes down or up.
func NewDirectory(cfg ClientConfig, pool Pool, changed func()) *Directory {
	d := &Directory{cfg: cfg, pool: pool, changed: changed}
	d.cfg.cutOff = &d.cutOff
	d.cfg.distances = distancesOf(pool)
	d.speed.doubt = make(chan struct{}, 1)
	d.links.Store(&map[string]*link{})
	return d
}

// Run follows the pool and checks whether this node is cut off until ctx ends, then closes all connections.
func (d *Directory) Run(ctx context.Context) error {
	changed, stop := d.pool.Watch()
	defer stop()
	defer d.follow(nil)
	reach := reachability{removed: d.cfg.Removed, members: map[*Client]*observed{}}
	tick := time.NewTimer(sleep.Aligned(probeEvery))
	defer tick.Stop()
	d.follow(d.pool.View().Nodes())
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			d.follow(d.pool.View().Nodes())
		case <-tick.C:
			tick.Reset(sleep.Aligned(probeEvery))
			d.setCutOff(reach.check(*d.links.Load(), time.Now()))
			d.checkReplicaCalls(time.Now())
			d.cfg.distances.Refresh(time.Now())
		}
	}
}

// follow replaces the links with one for each of the given nodes. It reuses a node's client if the address,
// boot ID and storage ID are unchanged, and closes all other clients.
func (d *Directory) follow(nodes []membership.Node) {
	old := *d.links.Load()
	next := make(map[string]*link, len(nodes))
	news := false
	for _, n := range nodes {
		if n.Name == d.cfg.Self.Name || n.Peer == "" {
			continue
		}
		l := &link{addr: n.Peer, boot: n.Boot, storage: n.Storage, down: n.Status == membership.Down, member: n.Member}
		was := old[n.Name]
		if was != nil && was.addr == l.addr && was.boot == l.boot && was.storage == l.storage {
			l.Client = was.Client
		} else { // A new client has no backoff, so a restarted node is tried immediately.
			l.Client = NewClient(d.cfg, n.Name, n.Peer, n.Storage)
		}
		news = news || was == nil || was.Client != l.Client || was.down != l.down
		next[n.Name] = l
	}
	d.links.Store(&next)
	d.publishLinks()
	for name, was := range old {
		if now := next[name]; now == nil || now.Client != was.Client {
			_ = was.Close() // This fails the pending calls, and never returns an error.
		}
	}
	if news {
		d.changed()
	}
}

// Client returns the client for the named node. If the node is down or unknown, the error matches both
// ErrUnavailable and ErrNotSent.
func (d *Directory) Client(name string) (*Client, error) {
	l, err := d.link(name)
	if err != nil {
		return nil, err
	}
	return l.Client, nil
}

// Clients returns the clients for all other nodes that are believed to be up.
func (d *Directory) Clients() []*Client {
	links := *d.links.Load()
	clients := make([]*Client, 0, len(links))
	for _, l := range links {
		if !l.down {
			clients = append(clients, l.Client)
		}
	}
	return clients
}

func (d *Directory) link(name string) (*link, error) {
	l := (*d.links.Load())[name]
	switch {
	case l == nil:
		return nil, NotSent(fmt.Errorf("%s is not in the gossip pool: %w", name, ErrUnavailable))
	case l.down:
		return nil, NotSent(fmt.Errorf("%s is down: %w", name, ErrUnavailable))
	}
	return l, nil
}

// Away reports whether the named node is down or unknown, according to gossip.
func (d *Directory) Away(name string) bool {
	l := (*d.links.Load())[name]
	return l == nil || l.down
}

// To returns the client for a ring member. It fails like [Directory.Client], and also if the node with that
// name has restarted with a different store, because it is then no longer the same member.
func (d *Directory) To(m *ring.Member) (*Client, error) {
	l, err := d.link(m.Name)
	switch {
	case err != nil:
		return nil, err
	case l.storage != m.Storage:
		return nil, NotSent(fmt.Errorf("%s restarted with a different store: %w", m.Name, ErrUnavailable))
	}
	return l.Client, nil
}

// Carry implements [Carrier].
func (d *Directory) Carry(ctx context.Context, node, question string, in, out any) error {
	c, err := d.Client(node)
	if err != nil {
		return err
	}
	return c.ask(ctx, question, in, out)
}

// Evicts reports whether a node has announced an eviction policy.
func (d *Directory) Evicts(name string) bool {
	node, _ := d.pool.View().Find(name)
	return node.Eviction != 0
}
