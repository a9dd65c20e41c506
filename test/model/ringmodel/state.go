package ringmodel

import (
	"fmt"
	"strings"
)

// value identifies a write by its timestamp: the higher one wins. Zero is an absent key.
type value uint8

// state is the whole system. It has no pointers, so assignment copies it.
type state struct {
	nodes  [maxNodes]node
	writes [writeBack + 1]write
	read   read // the slow read

	chosen  version // the newest ring
	visible value   // the newest value that was acknowledged or returned to a client
	failed  Set
	vetoed  bool // a veto allows the next ring to cancel others

	// What has been used of the scenario's allowance.
	written                value
	damages                uint8
	restarted, readStarted bool
}

// node is a node's state. Everything but sources and copied survives a restart.
type node struct {
	live            span    // zero until the node joins
	ack, sync, done version // as in topology.Progress; reads use done
	fence           version
	veto            version // the first ring that it must not sync, until it learns a newer one
	value           value
	sources         Set // the nodes copied from in the current sync, including itself
	healing         healing
	copied          Set // the nodes copied from since the drain
}

// step is a transition to the next state.
type step struct {
	next state
	event
	eager bool // see model.steps
}

// event describes a step. It is formatted only if it is part of a counterexample.
type event struct {
	actor  nodeID
	text   string // # stands for number, and @ for peers
	number uint8
	peers  Set
}

func (e event) String() string {
	return e.actor.String() + " " + strings.NewReplacer("#", fmt.Sprint(e.number), "@", e.peers.String()).Replace(e.text)
}

// successors collects the steps that are possible in one state.
type successors struct {
	from  state
	steps []step
}

// add appends a step, and returns its next state for the caller to modify before the next add.
func (out *successors) add(actor nodeID, text string, number uint8, peers Set) *state {
	out.steps = append(out.steps, step{next: out.from, event: event{actor, text, number, peers}})
	return &out.steps[len(out.steps)-1].next
}

func (out *successors) markEager() { out.steps[len(out.steps)-1].eager = true }

func (m *model) initial() state {
	s := state{chosen: 1}
	for n := range m.ring(1).Members.all() {
		s.nodes[n] = node{live: span{1, 1}, ack: 1, sync: 1, done: 1}
	}
	return s
}

// serving returns the running nodes that believe they are members.
func (m *model) serving(s *state) (nodes Set) {
	for n := range nodeID(maxNodes) {
		live := s.nodes[n].live
		nodes |= n.set() & m.union(live).Members &^ m.forgotten(live.newest)
	}
	return nodes &^ s.failed
}

// hasRequestBefore reports whether n coordinates a request that began without knowing ring v.
func (s *state) hasRequestBefore(n nodeID, v version) bool {
	for _, w := range s.writes {
		if w.coordinator.has(n) && w.live.newest < v {
			return true
		}
	}
	return s.read.coordinator.has(n) && s.read.live.newest < v
}
