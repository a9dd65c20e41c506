package coordinator

import (
	"sync"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// CallOfOne is a call of one operation, kept for reuse.
type CallOfOne struct {
	peer.Call
	ops     [1]kv.Op
	results [1]kv.Result
}

var callsOfOne = sync.Pool{New: func() any { return new(CallOfOne) }}

// NewCallOfOne returns a pooled call, which the caller must free.
func NewCallOfOne(s *topology.State, op *kv.Op) *CallOfOne {
	c := callsOfOne.Get().(*CallOfOne)
	c.ops[0] = *op
	c.Call = peer.Call{Ring: s.Version(), Read: s.Read.Version(), Ops: c.ops[:], Results: c.results[:]}
	return c
}

func (c *CallOfOne) Free() {
	*c = CallOfOne{}
	callsOfOne.Put(c)
}

// MemberCall is the part of a round, or of a read of many keys, that one replica performs.
type MemberCall struct {
	member *ring.Member
	at     []int // operations
	bit    []int // of each, the replica's place in its plan
	Call   peer.Call
}

var memberCalls = sync.Pool{New: func() any { return new(MemberCall) }}

// NewMemberCall returns an empty pooled call, which the caller must free.
func NewMemberCall() *MemberCall { return memberCalls.Get().(*MemberCall) }

// callOf returns the call of a member, which it adds to calls if there is none.
func callOf(calls *[]*MemberCall, m *ring.Member) *MemberCall {
	for _, c := range *calls {
		if c.member.Storage == m.Storage {
			return c
		}
	}
	c := NewMemberCall()
	c.member, *calls = m, append(*calls, c)
	return c
}

// add adds an operation, and room for its result.
func (c *MemberCall) add(at, bit int, op *kv.Op) {
	c.at, c.bit = append(c.at, at), append(c.bit, bit)
	c.Call.Ops, c.Call.Results = append(c.Call.Ops, *op), append(c.Call.Results, kv.Result{})
}

// Free keeps a call for reuse. One that was left behind with a store must not be freed.
func (c *MemberCall) Free() {
	clear(c.Call.Ops)
	clear(c.Call.Results)
	*c = MemberCall{at: c.at[:0], bit: c.bit[:0], Call: peer.Call{Ops: c.Call.Ops[:0], Results: c.Call.Results[:0]}}
	memberCalls.Put(c)
}
