// Package exitmodel checks the vote by which a node with the memory store may exit before it has drained. The rules
// are in node/topology/exit.go.
//
// Several nodes call votes while one member proposes the next ring. The model omits the stop of a whole cluster,
// which loses the data on purpose, and treats the Paxos round and the transfer as single steps. It also omits
// the time limit of a withdrawal.
package exitmodel

import (
	"errors"
	"math/bits"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// Flaw is a rule that the model breaks, to show that the rule is needed.
type Flaw string

// These are the flaws.
const (
	None             Flaw = ""
	VoteWhileExiting Flaw = "a node that has called a vote still answers that it stays"
	CountSilent      Flaw = "a silent member counts as staying"
	IgnoreProposal   Flaw = "a vote passes while a member proposes a ring"
	IgnoreNewerRing  Flaw = "a vote passes although a member knows a newer ring"
	ProposeUnchecked Flaw = "a proposer does not ask the nodes that have called a vote"
	AckWhileExiting  Flaw = "a node that has called a vote acknowledges a newer ring"
	AdmitUnchecked   Flaw = "a proposer does not ask the nodes that it admits"
	SkipWithdrawal   Flaw = "a node that waits to join exits without asking the members"
	IgnoreSilent     Flaw = "a node withdraws although a proposer that it has answered is silent"
)

const (
	maxNodes = 6
	proposer = 0
)

// Set has one bit for each node.
type Set uint8

func only(node int) Set         { return 1 << node }
func (s Set) has(node int) bool { return s&only(node) != 0 }
func (s Set) size() int         { return bits.OnesCount8(uint8(s)) }

// Ring lists the replicas of each partition.
type Ring []Set

func (r Ring) members() (all Set) {
	for _, replicas := range r {
		all |= replicas
	}
	return all
}

// intactWith reports whether some nodes are a majority of the members, and intersect every write quorum.
func (r Ring) intactWith(nodes Set) bool {
	for _, replicas := range r {
		if 2*(replicas&nodes).size() < replicas.size() {
			return false
		}
	}
	return 2*(r.members()&nodes).size() > r.members().size()
}

// Config describes a cluster.
type Config struct {
	// Old is the first ring. Node 0 proposes Next, unless it is nil. Its new members wait to join.
	Old, Next Ring
	// Stopping are the nodes that want to exit, and Crashed those that have lost their data unnoticed.
	Stopping, Crashed Set
	// Lossy are the nodes that may miss a question. If the proposer is one of them, the exits of Old's members
	// need to keep only the ring that reads use intact. All other exits must keep Next intact, too.
	Lossy Set
	Flaw  Flaw
}

func (c Config) joining() Set { return c.Next.members() &^ c.Old.members() }

type phase uint8

const (
	running phase = iota
	voting
	granted
	exited
)

type changePhase uint8

const (
	idle changePhase = iota
	proposing
	decided
	read
)

type node struct {
	phase          phase
	asked, staying Set
	// coversNext says that the node knew the next ring when it called its vote.
	coversNext bool
}

type state struct {
	nodes        [maxNodes]node
	change       changePhase
	knows, acked Set
	// callers have asked the proposer for its vote. Its current attempt has yet to ask unchecked, and cannot count on absent.
	callers, unchecked, absent Set
	// confirmed are the joining nodes that have answered the proposer.
	confirmed Set
}

type step struct {
	Node  int
	Does  string
	Other int
}

type emitter = func(*state, step)

// Check explores all interleavings, and returns the number of states and the most nodes that exit in any of them.
func (c Config) Check() (states, exits int, err error) {
	var first state
	for i := range maxNodes {
		if c.Crashed.has(i) {
			first.nodes[i].phase = exited
		}
	}
	space := search.Space[state, state, step]{
		Initial: []state{first},
		Key:     func(s *state) state { return *s },
		Expand: func(s *state, emit emitter) error {
			exits = max(exits, (s.gone() &^ c.Crashed).size())
			c.propose(*s, emit)
			for i := range maxNodes {
				if c.Stopping.has(i) {
					c.followRing(*s, i, emit)
					c.stop(*s, i, emit)
				}
			}
			return c.violation(s)
		},
	}
	states, err = space.Check()
	return states, exits, err
}

func (s *state) gone() (nodes Set) {
	for i, n := range s.nodes {
		if n.phase == exited {
			nodes |= only(i)
		}
	}
	return nodes
}

func (c Config) violation(s *state) error {
	current := c.Old
	if s.change == read {
		current = c.Next
	}
	if !current.intactWith(^s.gone()) {
		return errors.New("acknowledged writes or the majority are lost")
	}
	gone := s.gone()
	if c.Lossy.has(proposer) {
		gone &= c.joining()
	}
	if s.change == decided && !c.Next.intactWith(^gone) {
		return errors.New("the rebalance cannot complete")
	}
	return nil
}

// stop emits the steps of a node that wants to exit.
func (c Config) stop(s state, i int, emit emitter) {
	n := &s.nodes[i]
	unasked := c.Old.members() &^ n.asked
	switch {
	case n.phase == running && c.Flaw == SkipWithdrawal && (c.joining() &^ s.knows).has(i):
		n.phase = exited
		emit(&s, step{Node: i, Does: "exits"})
	case n.phase == running:
		*n = node{phase: voting, asked: only(i), coversNext: s.knows.has(i)}
		emit(&s, step{Node: i, Does: "calls a vote"})
	case n.phase == voting && unasked != 0:
		for voter := range maxNodes {
			if unasked.has(voter) {
				c.ask(s, i, voter, emit)
			}
		}
	case n.phase == voting:
		passes := c.Old.intactWith(n.staying) && (!n.coversNext || c.Next.intactWith(n.staying))
		hasWithdrawn := c.joining().has(i) && !n.coversNext
		*n = node{}
		if passes || hasWithdrawn {
			n.phase = granted
		}
		emit(&s, step{Node: i, Does: "counts the votes"})
	case n.phase == granted:
		n.phase = exited
		emit(&s, step{Node: i, Does: "exits"})
	}
}

// ask emits the outcomes of one question.
func (c Config) ask(s state, i, voter int, emit emitter) {
	s.nodes[i].asked |= only(voter)
	answer := s.nodes[voter].phase
	if answer == exited || c.Lossy.has(voter) {
		silent := s
		if c.Flaw == CountSilent {
			silent.nodes[i].staying |= only(voter)
		}
		mayBeAdmitting := voter == proposer && s.confirmed.has(i) && !s.nodes[i].coversNext
		if mayBeAdmitting && c.Flaw != IgnoreSilent {
			silent.nodes[i] = node{}
		}
		emit(&silent, step{i, "gets no answer from", voter})
	}
	if answer == exited {
		return
	}
	if answer == running || (answer == voting && c.Flaw == VoteWhileExiting) {
		s.nodes[i].staying |= only(voter)
	}
	if voter == proposer {
		s.callers |= only(i)
	}
	isProposing := voter == proposer && s.change == proposing && c.Flaw != IgnoreProposal
	isAhead := s.knows.has(voter) && !s.nodes[i].coversNext && c.Flaw != IgnoreNewerRing
	if isProposing || isAhead {
		s.nodes[i] = node{}
	}
	emit(&s, step{i, "asks", voter})
}

// followRing lets a node learn and acknowledge the next ring.
func (c Config) followRing(s state, i int, emit emitter) {
	current := s.nodes[i].phase
	if s.change != decided || current == exited {
		return
	}
	switch {
	case !s.knows.has(i):
		s.knows |= only(i)
		emit(&s, step{Node: i, Does: "learns the ring"})
	case current == running || c.Flaw == AckWhileExiting:
		s.acked |= only(i)
		emit(&s, step{Node: i, Does: "acknowledges the ring"})
	}
}

// propose emits the steps of the ring change.
func (c Config) propose(s state, emit emitter) {
	if c.Next == nil {
		return
	}
	switch {
	case s.change == idle:
		s.change = proposing
		if c.Flaw != ProposeUnchecked {
			s.unchecked = s.callers &^ c.joining()
		}
		if c.Flaw != AdmitUnchecked {
			s.unchecked |= c.joining()
		}
		emit(&s, step{Does: "begins a proposal"})
	case s.change == proposing && s.unchecked != 0:
		for caller := range maxNodes {
			if !s.unchecked.has(caller) {
				continue
			}
			next := s
			next.unchecked &^= only(caller)
			if s.nodes[caller].phase != running {
				next.absent |= only(caller)
			} else {
				next.confirmed |= only(caller) & c.joining()
			}
			emit(&next, step{proposer, "checks", caller})
		}
	case s.change == proposing:
		s.change = idle
		if s.absent&c.joining() == 0 && c.Next.intactWith(^s.absent) {
			s.change = decided
			s.knows |= only(proposer)
		}
		s.absent = 0
		emit(&s, step{Does: "ends the proposal"})
	case s.change == decided && s.acked == c.Stopping:
		s.change = read
		emit(&s, step{Does: "moves reads to the next ring"})
	}
}
