package topology

import (
	"cmp"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// This file implements single-decree Paxos (Lamport, "Paxos Made Simple", 2001). Each ring version has its own
// instance, which chooses that version's record. The acceptors are the members of the previous version,
// identified by storage ID. A node that knows the decided record passes it on, and no longer votes on that
// version.

// Ballot is a Paxos ballot number. It identifies one attempt to decide a ring version.
type Ballot struct {
	Round   uint64 `json:"round"`
	Storage uint64 `json:"storage,string"` // the proposer's storage ID, which breaks ties
}

// compare orders ballots by round, and then by storage ID. The zero Ballot is the lowest.
func (b Ballot) compare(o Ballot) int {
	return cmp.Or(cmp.Compare(b.Round, o.Round), cmp.Compare(b.Storage, o.Storage))
}

// acceptor is the state that a Paxos acceptor must persist.
type acceptor struct {
	Version  uint64       `json:"version"` // the ring version being decided
	Promised Ballot       `json:"promised"`
	Accepted Ballot       `json:"accepted"`
	Record   *ring.Record `json:"record,omitempty"` // the record accepted in ballot Accepted
}

// vote is an acceptor's answer.
type vote struct {
	OK       bool         `json:"ok"`
	Promised Ballot       `json:"promised"` // the highest ballot that the acceptor has promised
	Accepted Ballot       `json:"accepted"`
	Record   *ring.Record `json:"record,omitempty"`
}

// votes reports whether this node is an acceptor for version v. If so, it initializes h.Vote for v when
// necessary.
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
	a.Promised = b
	a.Accepted = b
	a.Record = record
	return vote{OK: true, Promised: b}
}

// ballot returns a ballot that this node has not used before. It is higher than rival, and than any ballot that
// this node has promised.
func (h *hardState) ballot(rival Ballot) Ballot {
	return Ballot{Round: max(h.Vote.Promised.Round, rival.Round) + 1, Storage: h.Storage}
}

// proposer holds the state of one Paxos attempt to decide a ring version.
type proposer struct {
	version  uint64
	ballot   Ballot
	base     *ring.Record // the previous version, whose members are the acceptors
	record   *ring.Record // the value to propose: this node's own, or one that an acceptor has already accepted
	best     Ballot       // the ballot in which record was accepted, or zero if it is this node's own
	rival    Ballot       // the highest ballot reported in a rejection
	promised map[uint64]bool
	accepted map[uint64]bool
}

func newProposer(base *ring.Record, ballot Ballot, record *ring.Record) *proposer {
	return &proposer{
		version: base.Version + 1, ballot: ballot, base: base, record: record,
		promised: map[uint64]bool{}, accepted: map[uint64]bool{},
	}
}

// onPromise records an acceptor's reply to a prepare request. It must not be called after the accept phase has
// begun.
func (p *proposer) onPromise(from uint64, v vote) {
	if !v.OK {
		p.noteRival(v.Promised)
		return
	}
	p.promised[from] = true
	if v.Record != nil && v.Accepted.compare(p.best) > 0 {
		p.best = v.Accepted
		p.record = v.Record
	}
}

// onAccept records an acceptor's reply to an accept request.
func (p *proposer) onAccept(from uint64, v vote) {
	if !v.OK {
		p.noteRival(v.Promised)
		return
	}
	p.accepted[from] = true
}

func (p *proposer) noteRival(b Ballot) {
	if b.compare(p.rival) > 0 {
		p.rival = b
	}
}

// mayAccept reports whether a majority has promised, so that the accept phase can begin.
func (p *proposer) mayAccept() bool {
	return ringrules.Majority(p.base, func(m ring.Member) bool { return p.promised[m.Storage] })
}

// decided reports whether a majority has accepted the record.
func (p *proposer) decided() bool {
	return ringrules.Majority(p.base, func(m ring.Member) bool { return p.accepted[m.Storage] })
}
