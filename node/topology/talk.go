package topology

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/membership"
)

// Who tells whom of progress:
//
//  1. In a small cluster each member tells all others. So does a node that is not confirmed yet,
//     or is no member of the newest version.
//  2. In a larger one a member tells only the relay: the first member by name that is up. The
//     relay tells everybody when all have taken a step.
//  3. A member that waits also asks some others, for there may be members that do not reach each
//     other.
//
// Progress only rises, and is true whoever passes it on. So members need not agree on the relay,
// and one that fails costs only time.

const (
	// maxTalks is how many nodes are talked to at once.
	maxTalks = 8
	// asked is how many nodes are asked at random at each tick, while a change is under way or
	// the ring is not confirmed.
	asked = 3
	// smallCluster is up to how many members do without a relay: each talks to all at once.
	smallCluster = maxTalks + 1
	// relayPatience is how long a member waits for the relay before it asks.
	relayPatience = time.Second
	// relayAskers is about how many members ask the relay in that time. More members wait longer.
	relayAskers = 25
)

// contacts is what became of talks with other nodes, by their names.
type contacts map[string]contact

type contact struct {
	busy   bool      // a talk is under way
	told   mark      // what the node knows of this one
	failed time.Time // when the last talk failed; zero: it did not
}

// mark is what others are told at once when it changes.
type mark struct {
	hi, lo uint64
	own    Progress
	// acked says that all have acknowledged hi; only the relay tells that. That all have taken
	// the other steps shows in own and lo.
	acked bool
}

func markOf(h *hardState) mark { return mark{hi: h.hi(), lo: h.lo(), own: h.own()} }

// relayMarkOf is markOf for the relay.
func relayMarkOf(h *hardState) mark {
	m := markOf(h)
	m.acked = h.all(h.hi(), acked)
	return m
}

// scope is whose progress a talk is about.
type scope int

const (
	ofBoth   scope = iota // of the two that talk
	tellsAll              // of all members, in the question
	relays                // the same, from the relay
	asksAll               // of all members, in the answer
)

// forget drops nodes that the pool does not know any more.
func (c contacts) forget(view *membership.View) {
	maps.DeleteFunc(c, func(name string, _ contact) bool {
		_, known := view.Find(name)
		return !known
	})
}

// talk exchanges knowledge with nodes that know a newer ring, and by the rules above.
func (d *driver) talk(ctx context.Context, view *membership.View) {
	s := d.State()
	v := d.survey(s, view)
	for _, name := range sample(v.ahead, asked) {
		d.talkTo(ctx, name, ofBoth)
	}
	switch {
	case s == nil:
	case len(s.Ring.Members()) <= smallCluster || !s.Confirmed || s.Self < 0:
		d.talkToAll(ctx, s, v.Others)
	default:
		d.talkByRelay(ctx, s, v.Others)
	}
}

// talkToAll talks to all members that do not know this node's progress, and now and then to some
// others. One of these is told the progress of all.
func (d *driver) talkToAll(ctx context.Context, s *State, others []string) {
	for _, name := range others {
		if d.talking < maxTalks && !d.hasTold(s, name) {
			d.talkTo(ctx, name, ofBoth)
		}
	}
	if s.Settled() && s.Confirmed || time.Since(d.asked) < d.cfg.tick() {
		return
	}
	d.asked = time.Now()
	about := tellsAll
	for _, name := range sample(others, asked) {
		d.talkTo(ctx, name, about)
		about = ofBoth
	}
}

// talkByRelay tells the relay of this node's progress, or does the relay's work. While a change
// lasts, it asks the relay and one other member how far all are.
func (d *driver) talkByRelay(ctx context.Context, s *State, others []string) {
	relay := d.firstUp()
	if relay == d.cfg.Name {
		now := relayMarkOf(s.hardState)
		for _, name := range others {
			if d.talking < maxTalks && d.contacts[name].told != now {
				d.talkTo(ctx, name, relays)
			}
		}
	} else if !d.hasTold(s, relay) {
		d.talkTo(ctx, relay, ofBoth)
	}
	if s.Settled() {
		d.asked = time.Now()
	}
	if time.Since(d.asked) < relayPatience*time.Duration(max(1, len(others)/relayAskers)) {
		return
	}
	d.asked = time.Now()
	for _, name := range append(sample(others, 1), relay) {
		if name != d.cfg.Name {
			d.talkTo(ctx, name, asksAll)
		}
	}
}

// sample returns up to n of the names, in random order.
func sample(names []string, n int) []string {
	var out []string
	for _, at := range rand.Perm(len(names))[:min(n, len(names))] {
		out = append(out, names[at])
	}
	return out
}

// hasTold reports whether a node knows this node's progress. A node that takes no part has
// none.
func (d *driver) hasTold(s *State, name string) bool {
	_, takesPart := s.Progress[d.cfg.Storage]
	return !takesPart || d.contacts[name].told == markOf(s.hardState)
}

// talkTo exchanges knowledge with a node in the background, unless it does so already or has
// just failed to.
func (d *driver) talkTo(ctx context.Context, name string, about scope) {
	c := d.contacts[name]
	if c.busy || d.talking == maxTalks || time.Since(c.failed) < d.cfg.tick() {
		return
	}
	c.busy = true
	d.contacts[name] = c
	d.talking++
	d.working.Go(func() {
		h := d.hardState() // first, so that no less is told than is noted
		told, in := markOf(h), d.knowledge()
		switch about {
		case ofBoth, asksAll:
			n, _ := d.pool.View().Find(name)
			in = in.between(in.Storage, n.Storage)
			in.Brief = about == ofBoth
		case relays:
			told = relayMarkOf(h)
		case tellsAll:
		}
		_, err := d.exchange(ctx, name, in.named())
		if ctx.Err() == nil {
			d.talked <- talkResult{name, told, err} // there is room for maxTalks
		}
	})
}

// talkResult is how a talk with a node has ended.
type talkResult struct {
	with string
	told mark
	err  error
}

// note remembers how a talk has ended.
func (d *driver) note(t talkResult) {
	d.talking--
	if t.err != nil {
		d.contacts[t.with] = contact{told: d.contacts[t.with].told, failed: time.Now()}
		d.complain(fmt.Sprintf("cannot exchange ring state with %s", t.with), t.err)
		return
	}
	d.contacts[t.with] = contact{told: t.told}
}
