//go:build !race

package topology

import (
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// anyChange returns a random change that the rules allow.
func (n *simNode) anyChange() planner.Change {
	s, settled := n.sim, n.led.lo() == n.led.hi()
	newest := n.led.newest()
	some := s.nodes[s.rnd.IntN(len(s.nodes))]
	member := ringrules.HasMember(newest, some.id)
	removed, _ := n.led.removed(some.id)
	taken := slices.ContainsFunc(newest.Members, func(m ring.Member) bool { return m.Name == some.name })
	switch {
	case some.wiped && n.led.isMember(some.id):
		return planner.Change{Forget: []uint64{some.id}}
	case some.wiped || removed && !n.led.isMember(some.id):
	case !member && !removed && !n.fits(some):
	case !member && !removed && taken: // it has come back empty
		return planner.Change{Join: []ring.Member{{Name: some.name, Storage: some.id, Weight: 1}}}
	case !member && !removed && settled:
		c := planner.Change{Join: []ring.Member{{Name: some.name, Storage: some.id, Weight: 1}}}
		if !s.anyLost() && s.rnd.IntN(2) == 0 { // It replaces a member that seems to be down.
			c.Forget = []uint64{newest.Members[s.rnd.IntN(len(newest.Members))].Storage}
		}
		return c
	case member && settled && !s.anyLost() && s.rnd.IntN(3) == 0:
		return planner.Change{Leave: []uint64{some.id}}
	case settled && s.rnd.IntN(4) == 0:
		return planner.Change{Replicas: 1 + s.rnd.IntN(5)}
	case member && settled && s.rnd.IntN(3) == 0:
		return planner.Change{Alter: []ring.Member{{Name: some.name, Storage: some.id, Weight: 1 + s.rnd.IntN(9)}}}
	case s.rnd.IntN(2) == 0 && !s.anyLost(): // A running node is indistinguishable from one that is down.
		return planner.Change{Forget: []uint64{some.id}}
	}
	return planner.Change{}
}

// fits tells a node the ring, and reports whether it may join, as a proposer does.
func (n *simNode) fits(joiner *simNode) bool {
	joiner.learn(n.knowledge())
	said := joiner.knowledge()
	return !said.wasMember()
}

// anyLost reports whether some node still counts a wiped store as a member.
func (s *sim) anyLost() bool {
	for _, n := range s.nodes {
		for _, o := range s.nodes {
			_, forgotten := o.led.removed(n.id)
			if n.wiped && !o.wiped && o.led.isMember(n.id) && !forgotten {
				return true
			}
		}
	}
	return false
}

// propose starts the vote on a change.
func (n *simNode) propose(what func() planner.Change) {
	if n.led.hi() == 0 || !ringrules.HasMember(n.led.newest(), n.id) {
		return
	}
	c := what()
	if c.Empty() {
		return
	}
	record, err := planner.Next(n.sim.ringsOf(n.led), c)
	if err != nil {
		return
	}
	n.proposeRecord(record)
}

// proposeRecord begins the vote on a record.
func (n *simNode) proposeRecord(record ring.Record) {
	var rival Ballot
	if n.prop != nil {
		rival = n.prop.rival
	}
	n.update(func(h *hardState) error {
		n.prop, n.asked = newProposer(h.newest(), h.ballot(rival), &record), false
		n.prop.onPromise(n.id, h.prepare(n.prop.version, n.prop.ballot))
		return h.saveVeto(&record)
	})
	p, know := n.prop, n.knowledge()
	n.goOn(p)
	for _, m := range p.base.Members {
		to := n.sim.node(m.Storage)
		n.sim.send(func() {
			to.vote(n, p, know, func(h *hardState) vote { return h.prepare(p.version, p.ballot) }, func(v vote) {
				if !n.asked {
					n.sim.noteDispute(p, v)
					p.onPromise(to.id, v)
				}
			})
		})
	}
}

// vote casts an acceptor's vote, and sends the answer.
func (n *simNode) vote(proposer *simNode, p *proposer, know Knowledge, cast func(*hardState) vote, take func(vote)) {
	if n.wiped {
		return
	}
	n.learn(know)
	var v vote
	n.update(func(h *hardState) error { v = cast(h); return nil })
	answer := n.knowledge()
	n.sim.send(func() {
		proposer.learn(answer)
		if proposer.prop == p && !proposer.wiped {
			take(v)
			proposer.goOn(p)
		}
	})
}

// goOn advances a proposal as far as its votes allow.
func (n *simNode) goOn(p *proposer) {
	switch {
	case p.decided():
		n.prop = nil
		n.update(func(h *hardState) error {
			if h.hi() != p.base.Version {
				return nil
			}
			n.sim.logf("%s%d decides %+v", n.name, n.id, *p.record)
			return h.merge(&Knowledge{Records: append(slices.Clone(h.Records), *p.record)})
		})
	case p.mayAccept() && !n.asked:
		n.asked = true
		record := p.record
		n.update(func(h *hardState) error { p.onAccept(n.id, h.accept(p.version, p.ballot, record)); return nil })
		know := n.knowledge()
		for _, m := range p.base.Members {
			to := n.sim.node(m.Storage)
			n.sim.send(func() {
				to.vote(n, p, know, func(h *hardState) vote { return h.accept(p.version, p.ballot, record) },
					func(v vote) { p.onAccept(to.id, v) })
			})
		}
		if p.decided() {
			n.goOn(p)
		}
	}
}
