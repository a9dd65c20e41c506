package topology

import (
	"cmp"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Single-decree Paxos (Lamport, "Paxos made simple", 2001), one instance for
// each ring version: its acceptors are the members of the version before, by
// storage identity, and what is chosen is the version's record. Nodes pass on
// records that are decided, and nothing is voted on once one is known.

// Ballot numbers an attempt to have a record decided.
type Ballot struct {
	Round   uint64 `json:"round"`
	Storage uint64 `json:"storage,string"` // whose attempt it is
}

// compare orders ballots. All are greater than the zero one.
func (b Ballot) compare(o Ballot) int {
	return cmp.Or(cmp.Compare(b.Round, o.Round), cmp.Compare(b.Storage, o.Storage))
}

// acceptor is what a member must remember of a vote.
type acceptor struct {
	Version  uint64       `json:"version"` // voted on
	Promised Ballot       `json:"promised"`
	Accepted Ballot       `json:"accepted"`
	Record   *ring.Record `json:"record,omitempty"` // accepted with Accepted
}

// vote is an acceptor's answer.
type vote struct {
	OK       bool         `json:"ok"`
	Promised Ballot       `json:"promised"` // the highest ballot met
	Accepted Ballot       `json:"accepted"`
	Record   *ring.Record `json:"record,omitempty"`
}

// votes reports whether this node is an acceptor of version v. It prepares the acceptor's
// state.
func (h *hardState) votes(v uint64) bool {
	if h.hi() == 0 || v != h.hi()+1 || !ringrules.HasMember(h.newest(), h.Storage) {
		return false
	}
	if h.Vote.Version != v {
		h.Vote = acceptor{Version: v}
	}
	return true
}

// prepare promises to accept nothing below ballot b.
func (h *hardState) prepare(v uint64, b Ballot) vote {
	if !h.votes(v) {
		return vote{}
	}
	a := &h.Vote
	if b.compare(a.Promised) <= 0 {
		return vote{Promised: a.Promised}
	}
	a.Promised = b
	return vote{OK: true, Promised: b, Accepted: a.Accepted, Record: a.Record}
}

// accept accepts a record, unless a higher ballot was promised.
func (h *hardState) accept(v uint64, b Ballot, record *ring.Record) vote {
	if !h.votes(v) {
		return vote{}
	}
	a := &h.Vote
	if b.compare(a.Promised) < 0 {
		return vote{Promised: a.Promised}
	}
	a.Promised, a.Accepted, a.Record = b, b, record
	return vote{OK: true, Promised: b}
}

// ballot returns a ballot that this node has not used before. It is greater than those that
// it has promised, and than one that was met.
func (h *hardState) ballot(met Ballot) Ballot {
	return Ballot{Round: max(h.Vote.Promised.Round, met.Round) + 1, Storage: h.Storage}
}

// proposer is one attempt to have the record of a version decided.
type proposer struct {
	version  uint64
	ballot   Ballot
	base     *ring.Record // the version before, whose members vote
	record   *ring.Record // proposed: its own, or what may have been decided already
	best     Ballot       // that record was accepted with, zero for its own
	met      Ballot       // the highest one that stood in its way
	promised map[uint64]bool
	accepted map[uint64]bool
}

func newProposer(base *ring.Record, ballot Ballot, record *ring.Record) *proposer {
	return &proposer{
		version: base.Version + 1, ballot: ballot, base: base, record: record,
		promised: map[uint64]bool{}, accepted: map[uint64]bool{},
	}
}

// onPromise takes a member's answer to prepare. It must not be called any more when the
// members are asked to accept.
func (p *proposer) onPromise(from uint64, v vote) {
	if !v.OK {
		p.meet(v.Promised)
		return
	}
	p.promised[from] = true
	if v.Record != nil && v.Accepted.compare(p.best) > 0 {
		p.best, p.record = v.Accepted, v.Record
	}
}

// onAccept takes a member's answer to accept.
func (p *proposer) onAccept(from uint64, v vote) {
	if !v.OK {
		p.meet(v.Promised)
		return
	}
	p.accepted[from] = true
}

func (p *proposer) meet(b Ballot) {
	if b.compare(p.met) > 0 {
		p.met = b
	}
}

// mayAccept reports whether a majority has promised. Then the members are asked to accept
// record.
func (p *proposer) mayAccept() bool {
	return ringrules.Majority(p.base, func(m ring.Member) bool { return p.promised[m.Storage] })
}

// decided reports whether record is decided.
func (p *proposer) decided() bool {
	return ringrules.Majority(p.base, func(m ring.Member) bool { return p.accepted[m.Storage] })
}
