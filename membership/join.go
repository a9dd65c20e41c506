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

// How a node joins, and stays joined:
//
//  1. It dials every seed, and every node it knows that is not up once it knows its
//     cluster (see seeds.go), again and again for as long as it runs. Names are
//     resolved anew each time. It gives all of them Timing.Join to answer, and then
//     goes by those that did: whoever comes later to say that the name is taken is
//     heard all the same, by rule 4.
//  2. Whoever answers says which nodes it knows. While one of them has this
//     node's name, another boot and another address, and is not down, the
//     newcomer stays out: nobody but the one dialed has heard of it, and that
//     one keeps what it knew.
//  3. Meanwhile the newcomer asks the node behind the holder's peer address who
//     it is. If that is a living node of the name, the newcomer gives up. If
//     not, the holder is a trace of one that is gone, most likely of an earlier
//     run of this node at another address. It is down before long, and then
//     the name is free.
//     Where for Timing.Silence nobody but nodes of another key has answered, a
//     newcomer gives up, too.
//  4. Of two living nodes of the name that have both joined, one ends: the one
//     in no ring where the other is in one; where both are, the one that
//     started earlier. It was most likely held up for so long that it was
//     declared down and replaced, and the others know its replacement. Each of
//     the two decides for itself, by facts that only one can lose by.

// ErrDuplicateName is returned by Run when another node of this one's name is
// in the pool.
var ErrDuplicateName = errors.New("another node has this name")

// errNameTaken keeps a newcomer out of a pool for now.
var errNameTaken = errors.New("name taken by another node")

// claims is what was heard of late from those who were dialed, and about who has this
// node's name.
type claims struct {
	mu      sync.Mutex // guards met, barred and rival
	met     bool       // some other node let us see what it knows
	barred  string     // the address of one that was dialed and has another key
	rival   *Node      // who has the name
	changed chan struct{}
}

func (c *claims) meet() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.met = true
}

func (c *claims) bar(addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.barred = addr
}

func (c *claims) contest(rival Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rival = &rival
	sleep.Wake(c.changed)
}

// take returns what was heard since it was called last.
func (c *claims) take() (met bool, barred string, rival *Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	met, barred, rival = c.met, c.barred, c.rival
	c.met, c.barred, c.rival = false, "", nil
	return met, barred, rival
}

// keepJoining does what this file says until ctx ends. Its error is nil,
// ErrDuplicateName, ErrTwoClusters or ErrKey. Dials may still run when it returns.
func (p *Pool) keepJoining(ctx context.Context, dialer *dialer) error {
	quiet := time.Now() // since when nobody has spoken of the name
	stranger := ""      // who was dialed last and has another key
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
		met, barred, rival := p.claims.take()
		stranger = cmp.Or(barred, stranger)
		switch {
		case ctx.Err() != nil:
			return nil
		case rival != nil:
			quiet = time.Now()
			if err := p.settle(ctx, rival); err != nil {
				return err
			}
		case !p.joined.Load() && !met && stranger != "" && p.isNew() && time.Since(quiet) >= p.cfg.Timing.Silence:
			return fmt.Errorf("join through %s: %w", stranger, ErrKey)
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
			// A rival that does not go away must not keep us busy.
			sleep.For(ctx, p.cfg.Timing.Join-time.Since(quiet))
		case <-time.After(pause):
		}
	}
}

// isNew reports whether the node is in no ring yet. One that is goes on beside nodes
// of another key: it may be those that are wrong.
func (p *Pool) isNew() bool {
	facts := &p.self.Load().facts
	return !facts.Member && facts.Ring == 0
}

// alone reports whether the node may take its name for free although nobody
// has told it so, having waited for so long.
func (p *Pool) alone(waited time.Duration) bool {
	absent, _ := p.table.addresses()
	if len(p.cfg.Seeds) == 0 && (len(absent) == 0 || p.seeks()) {
		return true
	}
	facts := &p.self.Load().facts
	return (facts.Founding || facts.Member || facts.Ring > 0) && waited >= p.cfg.Timing.Silence
}

// settle deals with a rival for this node's name. Its error is
// ErrDuplicateName.
func (p *Pool) settle(ctx context.Context, rival *Node) error {
	lives := p.lives(ctx, rival)
	yields := !p.joined.Load() || outranks(&rival.NodeMeta, &p.self.Load().facts)
	switch {
	case lives && yields:
		return p.duplicateError(rival)
	case lives && p.logged.Allow("duplicate"):
		p.log.Error("duplicate node name: stop one of the two nodes if neither exits automatically",
			"name", p.cfg.Name, "addr", p.Addr(), "other_addr", rival.Gossip, "other_peer", rival.Peer)
	case !lives && yields && p.logged.Allow("ghost"):
		p.log.Info("an unresponsive node has this node's name; waiting until it is declared down",
			"name", p.cfg.Name, "other_addr", rival.Gossip)
	}
	return nil
}

// outranks reports whether a joined node yields its name to a rival: see rule
// 4. It never holds both ways round.
func outranks(rival, self *NodeMeta) bool {
	return rival.Member && (!self.Member || rival.Boot > self.Boot)
}

// lives reports whether the node that a claim speaks of is there, in the same
// life. Of a later one there will be claims of its own.
func (p *Pool) lives(ctx context.Context, rival *Node) bool {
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

// targets returns the addresses to dial now: those of the seeds
// alone while this node knows no cluster; then of absent nodes, too, and, once it has
// joined, none that is known to be up.
//
// A dial exchanges the state of all nodes. So a node that knows its cluster samples maxDials seeds and
// as many others, and in a large pool only about maxDials nodes look for the absent ones in each round.
func (p *Pool) targets(seeds []string) []string {
	addrs, present := p.table.addresses()
	if p.seeks() {
		addrs = nil
		clear(present)
	} else if !p.joined.Load() {
		// One that is up may have been met by gossip, after a dial that broke
		// before it said what it knows.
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
