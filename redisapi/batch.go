package redisapi

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// The commands of a pipeline run together: what they ask of keys gathers until no whole command
// is left of what has come, and goes to the node at once. Operations on one key take effect in
// their order, and replies are in the order of commands.

const (
	// maxOps is how many operations gather at most, but for those of one command.
	maxOps = 256
	// maxAsked is how many the node is asked for at once, as over HTTP.
	maxAsked = 10_000
	// firstReads is how many values are read at once before it is known how large they are.
	firstReads = 16
	// keptValue is the largest buffer that a connection keeps for the next value, in bytes.
	keptValue = 16 << 10
)

// answer writes the reply to a command, of whose operations none has failed.
type answer func(c *conn, args [][]byte, replies []node.Reply) error

// call is a command that was begun.
type call struct {
	row    *command
	args   [][]byte
	ops    int    // how many operations it has
	answer answer // nil where err is not
	err    error
}

// batch is what has gathered.
type batch struct {
	calls []call
	ops   []kv.Op // of all calls, in their order
	value []byte  // where a value may go, empty

	messages  []kv.Op // of the first calls, to be published
	receivers []int   // of those that were

	single [1]node.Reply     // to an operation that is asked for alone
	reads  int               // how many values are read at once
	step   *httpconn.Timeout // of the command's last writes, nil before any
}

// add adds an operation on a key to the command that is being begun.
func (c *conn) add(op kv.Op) error {
	if err := c.check(&op); err != nil {
		return err
	}
	c.ops = append(c.ops, op)
	return nil
}

// check returns an error for an operation that the node would not take, or that the client may not
// perform.
func (c *conn) check(op *kv.Op) error {
	if err := checkKey(op.Key); err != nil {
		return err
	}
	return c.permit(op)
}

// permit returns an error unless the client may perform an operation. Whoever changes a key by what
// it holds needs the right to read it, too, for the reply may tell.
func (c *conn) permit(op *kv.Op) error {
	err := c.grant.CheckOp(op)
	if err == nil && op.Verb == kv.Update {
		err = c.grant.CheckOp(&kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: op.Key}})
	}
	if err != nil {
		return noPermission(err)
	}
	return nil
}

// run does what has gathered, and answers.
func (c *conn) run() {
	if len(c.calls) == 0 {
		return
	}
	began := c.note(c.calls[len(c.calls)-1].name())
	var replies []node.Reply // of operations whose command is not answered
	held := 0                // bytes of their values
	ops := c.ops
	for i := range c.calls {
		call := &c.calls[i]
		for call.ops > len(replies) {
			part := ops[:c.part(ops)]
			ops = ops[len(part):]
			more, bytes := c.perform(part, held)
			if len(part) < call.ops {
				c.value = nil // it may hold one of several values that the reply has
			}
			if len(replies) == 0 && len(more) >= call.ops {
				replies = more // as a rule
			} else {
				replies = append(replies, more...)
			}
			held += bytes
		}
		c.answer(call, replies[:call.ops])
		clear(replies[:call.ops]) // its memory can be used again while others are done
		replies = replies[call.ops:]
		if len(replies) == 0 {
			held = 0
		}
		c.out.flushLong()
	}
	took := time.Since(began)
	for i := range c.calls {
		c.s.count(c.calls[i].row, took, c.calls[i].err)
	}
	clear(c.calls)
	clear(c.ops)
	c.calls, c.ops = c.calls[:0], c.ops[:0]
	if cap(c.ops) > 2*maxOps {
		c.ops = nil
	}
	c.rest()
}

func (c *call) name() string {
	if c.row == nil {
		return ""
	}
	return c.row.name
}

// reads reports whether an operation returns a value.
func reads(op *kv.Op) bool { return op.Verb == kv.Get || op.Verb == kv.Update }

// part returns how many of ops are done at once: maxAsked at most, of which c.reads read a value.
func (c *conn) part(ops []kv.Op) int {
	if c.reads == 0 {
		c.reads = firstReads
	}
	n := 0
	for i := range ops {
		if reads(&ops[i]) {
			n++
		}
		if n == c.reads || i+1 == maxAsked {
			return i + 1
		}
	}
	return len(ops)
}

// perform has the node do a part of what has gathered, once there is room for what it reads
// beside held bytes. It returns how many bytes that is.
//
// How much is read shows only when it is there. Where there is no room for it then, and nothing
// was written, it is let go and read again when there is.
func (c *conn) perform(ops []kv.Op, held int) (replies []node.Reply, bytes int) {
	reading, writes := 0, false
	for i := range ops {
		if reads(&ops[i]) {
			reading++
		}
		writes = writes || ops[i].Verb.IsWrite()
	}
	expected := 0
	if largest := int(c.s.memory.Largest.Load()); largest > 0 {
		expected = reading * largest
	}
	for again := false; ; again = true {
		if err := c.work(held + expected); err != nil {
			return failed(ops, err), 0
		}
		replies = c.ask(ops, writes)
		largest := 0
		bytes = 0
		for i := range replies {
			n := len(replies[i].Entry.Value)
			bytes, largest = bytes+n, max(largest, n)
		}
		c.reads = min(maxOps, 4*c.reads, max(1, int(c.s.memory.Size()/8)/max(1, largest)))
		if largest <= small {
			return replies, 0
		}
		c.s.memory.Largest.Saw(largest)
		if bytes <= expected || c.tryWork(held+bytes) {
			return replies, bytes
		}
		if writes || again {
			break
		}
		clear(replies)
		expected = bytes
		_ = c.work(held) // to give back needs no waiting
	}
	if err := c.work(held + bytes); err != nil {
		for i := range replies {
			if ops[i].Verb == kv.Get {
				replies[i] = node.Reply{Result: kv.Result{Err: err}}
			}
		}
	}
	return replies, bytes
}

// ask has the node perform operations.
func (c *conn) ask(ops []kv.Op, writes bool) []node.Reply {
	ctx := c.deadline(writes)
	defer ctx.End()
	if len(ops) > 1 {
		return c.s.node.DoAll(ctx, ops)
	}
	c.single[0] = c.s.node.Do(ctx, &ops[0], c.value)
	if n := len(c.single[0].Entry.Value); n > cap(c.value) && n <= keptValue {
		c.value = make([]byte, 0, min(keptValue, 2*n)) // so that the next one fits
	}
	return c.single[:]
}

func failed(ops []kv.Op, err error) []node.Reply {
	replies := make([]node.Reply, len(ops))
	for i := range replies {
		replies[i].Err = err
	}
	return replies
}

// deadline returns the context of operations. The time of what may change something counts
// from the commands' arrival at this machine, for the process may have been stopped then. Each
// further step of a command has as long again.
func (c *conn) deadline(writes bool) *httpconn.Timeout {
	switch {
	case !writes:
		return httpconn.NewTimeout(c.ctx, time.Time{}, c.s.timeout)
	case c.step == nil:
		c.step = httpconn.NewTimeout(c.ctx, c.Arrival(c.s.timeout/100), c.s.timeout)
	default:
		c.step = c.step.Next()
	}
	return c.step
}

// answer replies to a command.
func (c *conn) answer(call *call, replies []node.Reply) {
	c.out.begin()
	err := call.err
	for i := range replies {
		if err == nil {
			err = fault(&replies[i], call.row.writes)
		}
	}
	if err == nil {
		err = call.answer(c, call.args, replies)
	}
	if call.err = err; err != nil {
		c.out.fail(err)
	}
}
