package coordinator

import (
	"sync"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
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
