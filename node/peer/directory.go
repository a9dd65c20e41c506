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

// Pool tells which nodes there are, and where.
type Pool interface {
	View() *membership.View
	Watch() (changed <-chan struct{}, stop func())
}

// Directory holds a connection to each node of the pool, and follows them to new addresses.
// It is safe for concurrent use.
type Directory struct {
	cfg  ClientConfig
	pool Pool
	// changed is called when a node has come up or gone.
	changed func()
	// links is replaced whole whenever the pool changes: nobody locks to route.
	links  atomic.Pointer[map[string]*link]
	cutOff atomic.Bool
	speed  ownSpeed
}

// link is the way to one node.
type link struct {
	*Client
	addr    string
	boot    uint64 // of the node's process
	storage uint64 // of the node's store
	down    bool   // the pool says that nobody is there
	member  bool   // of the ring
}

// NewDirectory returns a directory that Run fills. It calls changed when a node has come up or
// gone.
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

// follow makes links to exactly the given nodes, keeping those that still
// lead to the right place.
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
		} else { // a new process is tried at once, whatever became of the last
			l.Client = NewClient(d.cfg, n.Name, n.Peer, n.Storage)
		}
		news = news || was == nil || was.Client != l.Client || was.down != l.down
		next[n.Name] = l
	}
	d.links.Store(&next)
	d.publishLinks()
	for name, was := range old {
		if now := next[name]; now == nil || now.Client != was.Client {
			_ = was.Close() // only joins; what waited has been failed
		}
	}
	if news {
		d.changed()
	}
}

// Client returns the way to a node that is believed to be up. Its error is
// ErrUnavailable and ErrNotSent.
func (d *Directory) Client(name string) (*Client, error) {
	l, err := d.link(name)
	if err != nil {
		return nil, err
	}
	return l.Client, nil
}

// Clients returns the ways to all nodes that are believed to be up.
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

// Away reports whether gossip says of a node that it is down, or says nothing of it.
func (d *Directory) Away(name string) bool {
	_, err := d.link(name)
	return err != nil
}

// To is Client for a member of a ring: the node of its name is not the member
// where it has come back with another store.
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

// Ask asks a node a question, see [Client.Ask].
func (d *Directory) Ask(ctx context.Context, node, question string, in, out any) error {
	c, err := d.Client(node)
	if err != nil {
		return err
	}
	return c.Ask(ctx, question, in, out)
}

// Evicts reports whether a node has announced an eviction policy.
func (d *Directory) Evicts(name string) bool {
	node, _ := d.pool.View().Find(name)
	return node.Eviction != 0
}
