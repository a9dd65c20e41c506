package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// A node joins the pool, and stays in it, by these rules:
//
//  1. For as long as it runs, the node periodically dials its seeds, resolving their DNS names each time. Once
//     it knows its cluster (see seeds.go), it also dials known nodes that are not up. It waits up to
//     Timing.Join for answers, and proceeds with those that have arrived. Rule 4 handles a name conflict that
//     is reported later.
//  2. Each answer lists the nodes that its sender knows. The joining node stays out while a listed node that is
//     not down has its name, but a different boot ID and address. Only the dialed node has heard of the joining
//     node at that point, and it keeps its existing entry for the name.
//  3. Meanwhile, the joining node calls Config.Identify on the conflicting node's peer address. If that node is
//     running, the join fails. Otherwise the entry is stale, probably from an earlier run of this node at
//     another address. It is soon declared down, which frees the name. A new node's join also fails if, for
//     Timing.Silence, only nodes with a different gossip key have answered.
//  4. If two running nodes with the same name have both joined, one of them exits. If only one is a ring
//     member, the other exits. If both are, the one that started earlier exits: it was probably paused for so
//     long that it was declared down and replaced, and the cluster now knows its replacement. Each node decides
//     on its own, with a comparison that at most one of them can lose.

// ErrDuplicateName is returned by [Pool.Run] if another running node in the pool has this node's name.
var ErrDuplicateName = errors.New("another node has this name")

// errNameTaken aborts a join attempt while another node has this node's name. The join is retried.
var errNameTaken = errors.New("name taken by another node")

// claims collects the results of recent dials and reports of name conflicts, for keepJoining to act on.
type claims struct {
	mu       sync.Mutex // guards met, wrongKey and rival
	met      bool       // whether a state exchange with another node has succeeded
	wrongKey string     // the address of a dialed node that has a different gossip key
	rival    *Node      // another node that has this node's name
	changed  chan struct{}
}

func (c *claims) noteExchange() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.met = true
}

func (c *claims) noteWrongKey(addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wrongKey = addr
}

func (c *claims) noteRival(rival Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rival = &rival
	sleep.Wake(c.changed)
}

// take returns and clears the results collected since the previous call.
func (c *claims) take() (met bool, wrongKey string, rival *Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	met = c.met
	wrongKey = c.wrongKey
	rival = c.rival
	c.met = false
	c.wrongKey = ""
	c.rival = nil
	return met, wrongKey, rival
}

// keepJoining applies the rules at the top of this file until ctx is canceled, and then returns nil. It fails
// with ErrDuplicateName, ErrTwoClusters or ErrKey. Dials may still be in progress when it returns.
func (p *Pool) keepJoining(ctx context.Context, dialer *dialer) error {
	quiet := time.Now() // the time of the last name conflict, or of the start
	lastWrongKey := ""  // the last dialed address that had a different gossip key
	for {
		seeds := p.resolveAll(ctx)
		p.table.resolve(p.describeSeeds(seeds))
		p.answers.list(slices.Concat(seeds...), time.Now().Add(-p.cfg.Timing.overdue()))
		targets := p.targets(slices.Concat(seeds...))
		dialer.dial(targets)
		dialer.wait(ctx, p.cfg.Timing.Join)
		if found, err := p.recognize(seeds); err != nil {
			return err
		} else if found {
			continue
		}
		met, wrongKey, rival := p.claims.take()
		lastWrongKey = cmp.Or(wrongKey, lastWrongKey)
		switch {
		case ctx.Err() != nil:
			return nil
		case rival != nil:
			quiet = time.Now()
			if err := p.resolveNameConflict(ctx, rival); err != nil {
				return err
			}
		case !p.joined.Load() && !met && lastWrongKey != "" && p.isNew() && time.Since(quiet) >= p.cfg.Timing.Silence:
			return fmt.Errorf("join through %s: %w", lastWrongKey, ErrKey)
		case !p.joined.Load() && (met || p.alone(time.Since(quiet))):
			p.joined.Store(true)
			p.publish()
			p.log.Info("joined", "name", p.cfg.Name, "addr", p.Addr(), "alone", !met)
		case !p.joined.Load() && p.logged.Allow("no seed"):
			p.log.Info("no seed answers yet", "seeds", p.cfg.Seeds, "found", targets)
		}
		pause := p.cfg.Timing.Rejoin
		if !p.joined.Load() || p.seeks() {
			pause = p.cfg.Timing.Join
		}
		select {
		case <-ctx.Done():
			return nil
		case <-p.claims.changed:
			// Wait, so that a persistent name conflict does not cause a busy loop.
			sleep.For(ctx, p.cfg.Timing.Join-time.Since(quiet))
		case <-time.After(pause):
		}
	}
}

// isNew reports whether the node has no ring yet. Only a new node exits on a gossip key mismatch. A node with a
// ring keeps running, because the other nodes may be the misconfigured ones.
func (p *Pool) isNew() bool {
	facts := &p.self.Load().facts
	return !facts.Member && facts.Ring == 0
}

// alone reports whether the node may assume that its name is free although no other node has answered. waited
// is how long it has waited for an answer.
func (p *Pool) alone(waited time.Duration) bool {
	absent, _ := p.table.addresses()
	if len(p.cfg.Seeds) == 0 && (len(absent) == 0 || p.seeks()) {
		return true
	}
	facts := &p.self.Load().facts
	return (facts.Founding || facts.Member || facts.Ring > 0) && waited >= p.cfg.Timing.Silence
}

// resolveNameConflict handles another node that has this node's name. It returns ErrDuplicateName if this node
// must exit.
func (p *Pool) resolveNameConflict(ctx context.Context, rival *Node) error {
	running := p.isRunning(ctx, rival)
	yields := !p.joined.Load() || outranks(&rival.NodeMeta, &p.self.Load().facts)
	switch {
	case running && yields:
		return p.duplicateError(rival)
	case running && p.logged.Allow("duplicate"):
		p.log.Error("duplicate node name: stop one of the two nodes if neither exits automatically",
			"name", p.cfg.Name, "addr", p.Addr(), "other_addr", rival.Gossip, "other_peer", rival.Peer)
	case !running && yields && p.logged.Allow("ghost"):
		p.log.Info("an unresponsive node has this node's name; waiting until it is declared down",
			"name", p.cfg.Name, "other_addr", rival.Gossip)
	}
	return nil
}

// outranks reports whether rival wins a name conflict against self, which has already joined (rule 4). Two
// nodes never outrank each other.
func outranks(rival, self *NodeMeta) bool {
	return rival.Member && (!self.Member || rival.Boot > self.Boot)
}

// isRunning reports whether the rival answers at its peer address with the same name and boot ID. If it has
// restarted, the new process causes a separate conflict.
func (p *Pool) isRunning(ctx context.Context, rival *Node) bool {
	if p.cfg.Identify == nil || rival.Peer == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timing.Identify)
	defer cancel()
	name, boot, err := p.cfg.Identify(ctx, rival.Peer)
	if err != nil {
		p.log.Debug("identify", "peer", rival.Peer, "error", err)
		return false
	}
	return name == p.cfg.Name && boot == rival.Boot
}

// targets returns the addresses to dial in this round. A node without a cluster dials only its seeds. A node
// with a cluster also dials the nodes it knows, but once it has joined, it skips all that are up.
//
// A dial exchanges the state of all nodes. So a node that knows its cluster samples maxDials seeds and
// as many others, and in a large pool only about maxDials nodes look for the absent ones in each round.
func (p *Pool) targets(seeds []string) []string {
	addrs, present := p.table.addresses()
	if p.seeks() {
		addrs = nil
		clear(present)
	} else if !p.joined.Load() {
		// Also dial the nodes that are up. This node may know them only from gossip, if an earlier dial failed
		// before their node list arrived.
		addrs = slices.AppendSeq(addrs, maps.Keys(present))
		clear(present)
	}
	present[p.Addr()] = true
	if rand.IntN(len(present)) >= maxDials {
		return nil
	}
	choose := func(addrs []string) []string {
		addrs = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(addrs))), func(addr string) bool { return present[addr] })
		rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
		if p.seeks() {
			return addrs
		}
		return addrs[:min(len(addrs), maxDials)]
	}
	seeds = choose(seeds)
	for _, addr := range seeds {
		present[addr] = true
	}
	return append(seeds, choose(addrs)...)
}
