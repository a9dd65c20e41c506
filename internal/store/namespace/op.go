package namespace

import (
	"slices"

	"github.com/thunderdb/thunderdb/kv"
)

// Op returns a client's operation with its key in stored form. It does not modify op.
func (id ID) Op(op *kv.Op) *kv.Op {
	if id == 0 && !marked(op.Key) {
		return op
	}
	mapped := *op
	mapped.Key = id.mark(op.Key)
	return &mapped
}

// Ops is Op for several operations.
func (id ID) Ops(ops []kv.Op) []kv.Op {
	if id == 0 && !slices.ContainsFunc(ops, func(op kv.Op) bool { return marked(op.Key) }) {
		return ops
	}
	ops = slices.Clone(ops)
	for i := range ops {
		ops[i].Key = id.Key(ops[i].Key)
	}
	return ops
}
