package redisapi

import (
	"bytes"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// Consecutive commands of a pipeline run as one batch. Each batch finishes before the next starts. A batch holds either:
//
//   - any commands on one key, which the node runs in order;
//   - published messages, which are also delivered in order; or
//   - commands of one class, which the service runs in the session's Order.

const (
	// maxOps is the number of operations or commands at which a batch is full.
	maxOps = 256
	// maxSilence is how long replies wait in the buffer while a pipeline is running.
	maxSilence = 100 * time.Millisecond
)

// class identifies commands that share a batch: reads, plain writes, deletes, or calls of one read-modify-write
// command. Different ones keep their order whatever the session's Order is, because GETDEL, DELIFEQ or EXPIRE can
// release the lock that protects an INCR.
type class struct {
	access command.Access // 0 for messages
	row    *row           // set for Modify and for messages
	route  service.Route  // 0 for messages
}

// call is a command in a batch.
type call struct {
	row   *row
	args  [][]byte
	route service.Route
	plan  command.Plan
	ops   int // the number of its operations
	err   error
}

// runsPerKey reports whether the call has several operations that are not atomic.
func (c *call) runsPerKey() bool { return c.route == service.PerKey && c.ops > 1 }

func (c *call) class() class {
	if c.plan.Access == command.Modify || c.row.data == nil {
		return class{c.plan.Access, c.row, c.route}
	}
	return class{access: c.plan.Access, route: c.route}
}

// batch holds the commands that wait to run together.
type batch struct {
	calls []call
	ops   []kv.Op // of all calls, in order
	class class   // of all calls; zero if they differ
	key   []byte  // of all calls; nil if they differ
	// perKey is set if a call runs per key.
	perKey bool
}

// admit reports whether a call, whose operations were just appended, may join the batch.
func (b *batch) admit(next *call, order service.Order) bool {
	its := next.class()
	message := next.row.data == nil
	var key []byte
	if next.ops == 1 && !message {
		key = b.ops[len(b.ops)-1].Key
	}
	if next.ops == len(b.ops) {
		b.class = its
		b.key = key
		b.perKey = next.runsPerKey()
		return true
	}
	if order != service.WithinKey && (b.perKey || next.runsPerKey()) {
		return false
	}
	sameKey := key != nil && bytes.Equal(key, b.key)
	switch sameClass := its == b.class; {
	case sameKey && sameClass:
	case sameKey:
		b.class = class{}
	case sameClass:
		b.key = nil
	default:
		return false
	}
	return true
}

// enqueue adds a command to the batch, and first runs the batch if the two must not overlap.
func (c *conn) enqueue(r *row, args [][]byte, route service.Route) {
	b := &c.batch
	b.calls = append(b.calls, call{})
	next := &b.calls[len(b.calls)-1]
	before := len(b.ops)
	next.row = r
	next.args = args
	next.route = route
	next.err = c.session.Guard(func() error { return c.plan(next) })
	next.ops = len(b.ops) - before
	if next.err == nil && !b.admit(next, c.session.Order) {
		*next = call{}
		b.calls = b.calls[:len(b.calls)-1]
		b.ops = slices.Delete(b.ops, before, len(b.ops))
		c.barrier()
		c.enqueue(r, args, route) // plan again, because a time to live counts from now
		return
	}
	followsSameKey := next.err == nil && before > 0 && b.key != nil
	folded := followsSameKey && c.session.Fold(&next.plan, r.data, args, &b.ops[before-1])
	if next.err != nil || folded {
		b.ops = slices.Delete(b.ops, before, len(b.ops))
		next.ops = 0
	}
	c.runIfFull()
}

// plan appends a call's operations to the batch.
func (c *conn) plan(next *call) error {
	if next.row.data == nil {
		return c.planPublish(next.row, next.args)
	}
	if err := c.weigh(next.args); err != nil {
		return err
	}
	return c.session.Plan(&next.plan, next.row.data, next.args, &c.batch.ops)
}

// reject answers a request with an error, after the replies to earlier ones.
func (c *conn) reject(err error) {
	c.batch.calls = append(c.batch.calls, call{row: c.s.commands.unknown, err: err})
	c.runIfFull()
}

func (c *conn) runIfFull() {
	if len(c.batch.ops) >= maxOps || len(c.batch.calls) >= maxOps {
		c.barrier()
	}
}

// barrier runs the batch in the middle of a pipeline. It sends replies from time to time, so that
// clients with a read timeout see progress.
func (c *conn) barrier() {
	c.runBatch()
	if c.timing.silence >= maxSilence {
		c.out.Flush()
	}
}

// runBatch runs the waiting commands and writes their replies.
func (c *conn) runBatch() {
	b := &c.batch
	if len(b.calls) == 0 {
		return
	}
	if c.session.Admission.Dropped() {
		b.reset()
		return
	}
	began := c.begin(b.calls[len(b.calls)-1].row.Name)
	if i := slices.IndexFunc(b.calls, func(c call) bool { return c.ops > 0 }); i >= 0 {
		c.announce(b.calls[i].row, b.calls[i].args)
	}
	if len(b.ops) > 0 && b.ops[0].Verb == kv.Publish {
		c.publishBatch()
	} else {
		c.performBatch()
	}
	took := c.end(began)
	for i := range b.calls {
		c.s.count(b.calls[i].row, took, b.calls[i].err)
	}
	b.reset()
	c.rest()
}

// reset empties the batch.
func (b *batch) reset() {
	clear(b.calls)
	clear(b.ops)
	*b = batch{calls: b.calls[:0], ops: b.ops[:0]}
	if cap(b.ops) > 2*maxOps {
		b.ops = nil
	}
}

// performBatch answers each command as soon as its results are complete.
func (c *conn) performBatch() {
	tracked := c.tracking.active
	tracked.holdInvalidations()
	defer tracked.releaseInvalidations()
	results := c.session.Start(c.batch.ops)
	next := results.Next
	switch b := &c.batch; {
	case b.class.route == service.AllKeys:
		next = c.startAtomic()
	case len(b.ops) > 1 && b.key == nil && !b.perKey && c.session.Order != service.WithinKey:
		ordered := c.startOrdered()
		next = ordered.next
		c.session.Admission.Replan = ordered.renewExpiries
		defer func() { c.session.Admission.Replan = nil }()
	}
	var lastErr error // of the last call with operations
	for i := range c.batch.calls {
		call := &c.batch.calls[i]
		ops, replies := next(call.ops)
		c.s.tracker.Wrote(ops, replies)
		tracked.wrote(ops, replies)
		if call.plan.Folded {
			call.err = lastErr
		}
		c.answer(call, ops, replies)
		if call.ops > 0 {
			lastErr = call.err
		}
	}
}

// startAtomic returns the function that yields the results of each call of a batch on the route AllKeys.
func (c *conn) startAtomic() func(ops int) ([]kv.Op, []node.Reply) {
	var counts []int
	for i := range c.batch.calls {
		if ops := c.batch.calls[i].ops; ops > 0 {
			counts = append(counts, ops)
		}
	}
	results := c.session.StartAtomic(c.batch.ops, counts)
	return func(ops int) ([]kv.Op, []node.Reply) {
		if ops == 0 { // The call was rejected.
			return nil, nil
		}
		return results.Next()
	}
}

func (c *conn) answer(call *call, ops []kv.Op, replies []node.Reply) {
	if call.err == nil {
		call.err = c.session.Guard(func() error { return c.session.Finish(&call.plan, call.args, ops, replies) })
	}
	if call.plan.Access == command.Read && call.err == nil {
		if call.plan.Folded {
			c.s.stats.hits.Add(1)
		}
		c.s.stats.countLookups(replies)
	}
	c.respond(call.plan.Reply, call.err)
	call.plan.Reply = resp.Value{} // frees its values
}

// respond writes a command's reply, or err if that is set.
func (c *conn) respond(reply resp.Value, err error) {
	c.beginReply()
	if err != nil {
		c.fail(err)
	} else {
		c.out.Value(reply)
	}
	c.out.FlushIfFull()
}
