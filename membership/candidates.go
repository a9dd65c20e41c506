package membership

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/awaited"
)

// A candidate is a node that announces NodeMeta.Founding. It creates a cluster on its own, and may crash or be cut
// off before any other node has heard of that cluster. These rules keep the others from creating a second one:
//
//  1. A candidate counts only the seeds that have answered after it has been a candidate for Timing.Silence. Each
//     exchange carries its metadata, so those seeds know that it is one.
//  2. A node that knows no cluster waits for a candidate that has fallen silent, until that is back or a seed
//     names a cluster. A candidate without a durable store may never return under its name, so the wait for it
//     ends after twice Timing.Dead. A node that has given up joining a cluster waits for its members likewise.
//  3. A node that waits does not offer itself as a seed, so it is not part of the majority of a node that has
//     started since.
//
// Two majorities of the seeds have a node in common, so a second cluster needs a restart of that node.
// The pool reports rules 1 and 2 in its view, and package topology applies them.

// candidates holds what a node without a cluster knows of candidates. It is safe for concurrent use.
type candidates struct {
	mu       sync.Mutex           // guards the fields below
	ownSince time.Time            // is zero unless this node is a candidate
	silent   map[string]candidate // by name
}

// candidate is a candidate that has fallen silent.
type candidate struct {
	boot    uint64
	durable bool
	since   time.Time
}

// await starts to wait for nodes that the previous pool has known. It is called before update.
func (c *candidates) await(nodes []awaited.Node, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.silent = make(map[string]candidate)
	for _, n := range nodes {
		c.silent[n.Name] = candidate{durable: n.Durable, since: now}
	}
}

// update records this node's metadata and the state of the other nodes.
func (c *candidates) update(own *NodeMeta, others []Node, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !own.Founding:
		c.ownSince = time.Time{}
	case c.ownSince.IsZero():
		c.ownSince = now
	}
	if own.Cluster != "" {
		clear(c.silent)
		return
	}
	for i := range others {
		n := &others[i]
		isSilent := n.Status == Down || n.Status == Suspect
		switch {
		case !isSilent || !n.Founding:
			delete(c.silent, n.Name)
		case c.silent[n.Name].boot != n.Boot:
			c.silent[n.Name] = candidate{boot: n.Boot, durable: n.Lasts, since: now}
		}
	}
}

// missing returns the sorted names of the candidates that this node waits for by rule 2.
func (c *candidates) missing(timing *Timing, now time.Time) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.silent, func(_ string, n candidate) bool { return !n.durable && now.Sub(n.since) > 2*timing.Dead })
	return slices.Sorted(maps.Keys(c.silent))
}

// awaitsAny reports whether this node waited for a candidate when its latest view was made.
func (c *candidates) awaitsAny() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.silent) > 0
}

// candidateSince returns since when this node has been a candidate, or zero if it is none.
func (c *candidates) candidateSince() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ownSince
}

// unconfirmedSeeds returns the addresses of the seeds that this node may not count yet by rule 1.
func (p *Pool) unconfirmedSeeds() []string {
	since := p.candidates.candidateSince()
	if since.IsZero() {
		return nil
	}
	var addrs []string
	for _, seed := range p.table.found() {
		confirmed := seed.Addr == p.Addr() || p.answers.lastAt(seed.Addr).Sub(since) >= p.cfg.Timing.Silence
		if !confirmed {
			addrs = append(addrs, seed.Addr)
		}
	}
	return addrs
}
