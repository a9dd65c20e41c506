package node

import (
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// update runs op's function on old and returns the entry to write. The caller sets result.Existed.
// do is false if the function failed or changed nothing.
func (n *Node) update(op *kv.Op, old *kv.Entry, v kv.Version, result kv.Result, now int64) (e kv.Entry, _ kv.Result, do bool) {
	var held *kv.Entry
	if result.Existed {
		held = old
	}
	next, answer, err := callFunc(n.cfg.Functions[op.Change.Func], op.Change, held, now, n.logger)
	if err == nil && next != nil && n.cfg.MaxValue > 0 && len(next.Value) > n.cfg.MaxValue && !claim.Essential(next) {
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
		if op.Expires != 0 && !claim.Is(next) {
			e.Expires = op.Expires
		}
	}
	result.Entry = e
	result.Entry.Value = answer
	return e, result, true
}

// callFunc turns a function's panic into the failure of its operation.
func callFunc(f kv.Func, c *kv.Change, old *kv.Entry, now int64, logger hclog.Logger) (next *kv.Entry, answer []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			logger.Error("update function panicked", "function", c.Func, "panic", cause, "stack", string(debug.Stack()))
			err = fmt.Errorf("internal error in function %q; the key is unchanged", c.Func)
		}
	}()
	return f(old, c.Args, now)
}

// cloneOp returns a copy that shares no memory with op.
func cloneOp(op *kv.Op) kv.Op {
	mine, buf := *op, make([]byte, 0, sizeOf(op))
	take := func(b []byte) []byte {
		if b == nil {
			return nil
		}
		buf = append(buf, b...)
		return buf[len(buf)-len(b) : len(buf) : len(buf)]
	}
	mine.Key, mine.Value, mine.Tag = take(op.Key), take(op.Value), take(op.Tag)
	if op.If != nil {
		condition := *op.If
		condition.Match, condition.NoneMatch = slices.Clone(condition.Match), slices.Clone(condition.NoneMatch)
		mine.If = &condition
	}
	if op.Change != nil {
		mine.Change = &kv.Change{Func: op.Change.Func, Args: make([][]byte, len(op.Change.Args))}
		for i, arg := range op.Change.Args {
			mine.Change.Args[i] = take(arg)
		}
	}
	return mine
}

// sizeOf returns the size of an operation's byte strings.
func sizeOf(op *kv.Op) int {
	size := len(op.Key) + len(op.Value) + len(op.Tag)
	if op.Change != nil {
		for _, arg := range op.Change.Args {
			size += len(arg)
		}
	}
	return size
}
