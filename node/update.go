package node

import (
	"bytes"
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
)

// update is judge of an Update: result has what is known without its function.
func (n *Node) update(op *kv.Op, old *kv.Entry, v kv.Version, result kv.Result, now int64) (e kv.Entry, _ kv.Result, do bool) {
	var held *kv.Entry
	if result.Existed {
		held = old
	}
	next, answer, err := n.cfg.Functions[op.Change.Func](held, op.Change.Args, now)
	if err == nil && next != nil && n.cfg.MaxValue > 0 && len(next.Value) > n.cfg.MaxValue {
		err = fmt.Errorf("%w: the value would have %d bytes, the limit is %d", kv.ErrTooLarge, len(next.Value), n.cfg.MaxValue)
	}
	if err != nil {
		return kv.Entry{}, kv.Result{Err: err}, false
	}
	if next == held {
		result.Entry = judged(*old, now)
		result.Entry.Value = answer
		return kv.Entry{}, result, false
	}
	e = kv.Entry{Key: op.Key, Version: v, Deleted: next == nil}
	if next != nil {
		e.Value, e.ContentType, e.Expires = next.Value, next.ContentType, next.Expires
		if op.Expires != 0 {
			e.Expires = op.Expires
		}
	}
	result.Entry = e
	result.Entry.Value = answer
	return e, result, true
}

// cloneChange returns a copy that shares no memory with c.
func cloneChange(c *kv.Change) *kv.Change {
	mine := kv.Change{Func: c.Func, Args: make([][]byte, len(c.Args))}
	for i, arg := range c.Args {
		mine.Args[i] = bytes.Clone(arg)
	}
	return &mine
}
