package topology

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/membership"
)

const (
	// maxTalks is how many nodes are talked to at once.
	maxTalks = 8
	// asked is how many nodes are asked at random at each tick, while a change is under way or
	// the ring is not confirmed.
	asked = 3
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
}

func markOf(h *hardState) mark { return mark{hi: h.hi(), lo: h.lo(), own: h.own()} }

// forget drops nodes that the pool does not know any more.
func (c contacts) forget(view *membership.View) {
	maps.DeleteFunc(c, func(name string, _ contact) bool {
		_, known := view.Find(name)
		return !known
	})
}

// talk exchanges knowledge with nodes that know a newer ring, with all members that do not
// know this node's progress, and now and then with some others. One of these is told the
// progress of all, for there may be members that do not reach each other.
func (d *driver) talk(ctx context.Context, view *membership.View) {
	s := d.State()
	d.contacts.forget(view)
	for _, name := range d.ahead(s, view) {
		d.talkTo(ctx, name, false)
	}
	if s == nil {
		return
	}
	others := d.others(s, view)
	for _, name := range others {
		if !d.hasTold(s, name) {
			d.talkTo(ctx, name, false)
		}
	}
	if s.Settled() && s.Confirmed || time.Since(d.asked) < tick {
		return
	}
	d.asked = time.Now()
	for i, at := range rand.Perm(len(others))[:min(asked, len(others))] {
		d.talkTo(ctx, others[at], i == 0)
	}
}

// ahead returns some of the other nodes that are up and know a newer ring.
func (d *driver) ahead(s *State, view *membership.View) []string {
	var out []string
	for _, n := range view.Nodes() {
		if n.Name != d.cfg.Name && up(n) && n.Ring > 0 && (s == nil || n.Ring > s.Version()) {
			out = append(out, n.Name)
		}
	}
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out[:min(asked, len(out))]
}

// others returns the other members of live versions that are up.
func (d *driver) others(s *State, view *membership.View) []string {
	var out []string
	for m := range s.members() {
		if m.Name != d.cfg.Name && d.isUp(view, m) && !slices.Contains(out, m.Name) {
			out = append(out, m.Name)
		}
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
// just failed to. It tells the progress of all members, or of the two alone.
func (d *driver) talkTo(ctx context.Context, name string, ofAll bool) {
	c := d.contacts[name]
	if c.busy || d.talking == maxTalks || time.Since(c.failed) < tick {
		return
	}
	c.busy = true
	d.contacts[name] = c
	d.talking++
	d.working.Go(func() {
		told, in := markOf(d.hardState()), d.knowledge().named()
		if n, _ := d.pool.View().Find(name); !ofAll {
			in = in.between(in.Storage, n.Storage)
		}
		_, err := d.exchange(ctx, name, in)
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
		d.complain(fmt.Sprintf("talk to %s about the ring", t.with), t.err)
		return
	}
	d.contacts[t.with] = contact{told: t.told}
}
