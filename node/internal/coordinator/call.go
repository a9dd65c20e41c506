package coordinator

import (
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// CallOfOne is a pooled call of one operation.
type CallOfOne struct {
	peer.Call
	ops     [1]kv.Op
	results [1]kv.Result
}

var callsOfOne = sync.Pool{New: func() any { return new(CallOfOne) }}

// NewCallOfOne returns a call with a copy of op. The caller must free it.
func NewCallOfOne(s *topology.State, op *kv.Op) *CallOfOne {
	c := callsOfOne.Get().(*CallOfOne)
	c.ops[0] = *op
	c.Call = peer.Call{Ring: s.Version(), Read: s.Read.Version(), Ops: c.ops[:], Results: c.results[:]}
	return c
}

// Free returns the call to its pool.
func (c *CallOfOne) Free() {
	*c = CallOfOne{}
	callsOfOne.Put(c)
}

// MemberCall is a pooled call with those operations of a batch that go to one member.
type MemberCall struct {
	Call peer.Call

	member   *ring.Member
	indexes  []int // For each operation, this is its index in the batch.
	replicas []int // For each operation, this is the member's index in its plan.
}

var memberCalls = sync.Pool{New: func() any { return new(MemberCall) }}

// NewMemberCall returns a call without operations. The caller must free it.
func NewMemberCall() *MemberCall { return memberCalls.Get().(*MemberCall) }

// callOf returns a member's call, and first adds one to calls if there is none.
func callOf(calls *[]*MemberCall, m *ring.Member) *MemberCall {
	for _, mc := range *calls {
		if mc.member.Storage == m.Storage {
			return mc
		}
	}
	mc := NewMemberCall()
	mc.member = m
	*calls = append(*calls, mc)
	return mc
}

// add appends a copy of an operation, and an empty result.
func (mc *MemberCall) add(index, replica int, op *kv.Op) {
	mc.indexes = append(mc.indexes, index)
	mc.replicas = append(mc.replicas, replica)
	mc.Call.Ops = append(mc.Call.Ops, *op)
	mc.Call.Results = append(mc.Call.Results, kv.Result{})
}

// Free returns the call to its pool. A call that a stalled store may still use must not be freed.
func (mc *MemberCall) Free() {
	clear(mc.Call.Ops)
	clear(mc.Call.Results)
	*mc = MemberCall{
		Call:     peer.Call{Ops: mc.Call.Ops[:0], Results: mc.Call.Results[:0]},
		indexes:  mc.indexes[:0],
		replicas: mc.replicas[:0],
	}
	memberCalls.Put(mc)
}

// BytesOf returns the total size of the operations' keys, values, tags and arguments.
func BytesOf(ops []kv.Op) (size int) {
	for i := range ops {
		size += sizeOf(&ops[i])
	}
	return size
}

// sizeOf returns the size of an operation's key, value, tag and arguments.
func sizeOf(op *kv.Op) int {
	size := len(op.Key) + len(op.Value) + len(op.Tag)
	if op.Change != nil {
		for _, arg := range op.Change.Args {
			size += len(arg)
		}
	}
	return size
}

// byteArena holds the copies of many byte slices in one allocation.
type byteArena []byte

// clone returns a copy of b, which is nil only if b is.
func (a *byteArena) clone(b []byte) []byte {
	if b == nil {
		return nil
	}
	start := len(*a)
	*a = append(*a, b...)
	return slices.Clip((*a)[start:])
}

// cloneOp returns a copy that shares no memory with op.
func (a *byteArena) cloneOp(op *kv.Op) kv.Op {
	clone := *op
	clone.Key = a.clone(op.Key)
	clone.Value = a.clone(op.Value)
	clone.Tag = a.clone(op.Tag)
	if op.If != nil {
		condition := *op.If
		condition.Match = slices.Clone(condition.Match)
		condition.NoneMatch = slices.Clone(condition.NoneMatch)
		clone.If = &condition
	}
	if op.Change != nil {
		clone.Change = &kv.Change{Func: op.Change.Func, Args: make([][]byte, len(op.Change.Args))}
		for i, arg := range op.Change.Args {
			clone.Change.Args[i] = a.clone(arg)
		}
	}
	return clone
}
