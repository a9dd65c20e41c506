// Package tracking tells clients when keys that they cache may have changed, as CLIENT TRACKING requires. It
// remembers the keys that a client has read (keys.go), or reports all keys with a prefix (broadcast.go).
// It may report too much, but never too little. See docs/design/watch.md.
package tracking

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/watch"
)

// Receiver is told what a client must drop from its cache. Its methods must neither block nor call the Tracker.
type Receiver interface {
	// Invalidate names stored keys, which may be none. It must not keep the slice.
	Invalidate(changes ...Change)
	// Flush stands for all keys.
	Flush()
}

// Change is a stored key that may have changed. Version is that of the write, or zero for any other cause.
type Change struct {
	Key     string
	Version kv.Version
	// Missing means that Version is a tombstone, and that no value newer than LastValue is known.
	Missing   bool
	LastValue kv.Version
}

// Config describes a Tracker.
type Config struct {
	Hub   *watch.Hub
	DoAll func(ctx context.Context, ops []kv.Op) []node.Reply
	// Now returns the time by which keys expire, in Unix milliseconds.
	Now func() int64
	// Memory is charged for keys and prefixes.
	Memory *clientmem.Ledger
}

// Tracker holds the tracking state of one node's clients. It is safe for concurrent use.
type Tracker struct {
	cfg     Config
	running sync.WaitGroup
	used    atomic.Bool // it has clients

	mu       sync.Mutex // guards what follows, and all clients, entries and broadcasts
	clients  map[*Client]struct{}
	keys     map[string]*entry // by stored key
	scopes   map[watch.Scope]*subscription
	expiring expiring
	timer    *time.Timer // for the first of expiring

	broadcasts    map[string]*broadcast // by prefix
	prefixLengths map[int]int           // the number of broadcasts for each length of a prefix
	recent        map[sent]kv.Version   // Each change has reported the values up to this version.
	recentBytes   int
}

// Client is one connection's part of a Tracker. Its methods must not be called concurrently.
type Client struct {
	t          *Tracker
	to         Receiver
	keys       map[*entry]struct{}
	broadcasts []*broadcast
}

// New returns a Tracker without clients.
func New(cfg Config) *Tracker {
	return &Tracker{
		cfg: cfg, clients: map[*Client]struct{}{}, keys: map[string]*entry{},
		scopes: map[watch.Scope]*subscription{}, broadcasts: map[string]*broadcast{}, prefixLengths: map[int]int{},
	}
}

// Wait returns when the work for closed clients has stopped.
func (t *Tracker) Wait() { t.running.Wait() }

// Open adds a client, which must be closed.
func (t *Tracker) Open(to Receiver) *Client {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := &Client{t: t, to: to, keys: map[*entry]struct{}{}}
	t.clients[c] = struct{}{}
	t.used.Store(true)
	return c
}

// Close removes the client. Its receiver is not called afterwards.
func (c *Client) Close() {
	t := c.t
	t.mu.Lock()
	defer t.mu.Unlock()
	c.forgetKeys()
	for _, b := range c.broadcasts {
		t.leave(b, c)
	}
	delete(t.clients, c)
	if len(t.clients) > 0 {
		return
	}
	t.used.Store(false)
	t.recent = nil
	for _, s := range t.scopes {
		s.end()
	}
}

// Size returns the number of the client's keys, and the memory of its prefixes. It may be called concurrently.
func (c *Client) Size() (keys, bytes int) {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	for _, b := range c.broadcasts {
		bytes += prefixBytes(b.prefix) + memberBytes(b.prefix)
	}
	return len(c.keys), bytes
}

// Flush tells all clients to empty their caches.
func (t *Tracker) Flush() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range t.clients {
		c.forgetKeys()
		c.to.Flush()
	}
}

// Wrote reports operations of this node before their results are sent. So a client that learns of a write
// through this node has got its invalidation before any later reply.
func (t *Tracker) Wrote(ops []kv.Op, replies []node.Reply) {
	if !t.used.Load() {
		return
	}
	var changes []Change
	for i := range ops {
		if r := &replies[i]; ops[i].Verb.IsWrite() && r.Err == nil && r.Entry.Version.Written() {
			changes = append(changes, Change{Key: string(ops[i].Key), Version: r.Entry.Version})
		}
	}
	if len(changes) == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, change := range changes {
		t.hinted(t.keys[change.Key], change.Version)
	}
	t.broadcastNow(changes)
}

// Stats counts what a Tracker holds. Items are pairs of a key and a client.
type Stats struct{ Clients, Keys, Items, Prefixes int }

// Stats returns the current counts.
func (t *Tracker) Stats() Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := Stats{Clients: len(t.clients), Keys: len(t.keys), Prefixes: len(t.broadcasts)}
	for c := range t.clients {
		s.Items += len(c.keys)
	}
	return s
}
