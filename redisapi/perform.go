package redisapi

import (
	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

const (
	// maxAsked limits the operations in one request to the node, as over HTTP.
	maxAsked = 10_000
	// firstReads is how many values are read at once before their size is known.
	firstReads = 16
	// keptBytes is the largest buffer that a connection reuses.
	keptBytes = 16 << 10
)

// fetch is what a connection keeps between requests to the node.
type fetch struct {
	value  []byte        // an empty buffer for the next value
	single [1]node.Reply // the result of a single operation
	reads  int           // how many values to read at once
}

// reads reports whether an operation returns a value.
func reads(op *kv.Op) bool { return op.Verb == kv.Get || op.Verb == kv.Update }

// part returns how many of ops are done at once: maxAsked at most, of which c.fetch.reads read a value.
func (c *conn) part(ops []kv.Op) int {
	if c.fetch.reads == 0 {
		c.fetch.reads = firstReads
	}
	n := 0
	for i := range ops {
		if reads(&ops[i]) {
			n++
		}
		if n == c.fetch.reads || i+1 == maxAsked {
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
		c.fetch.reads = min(maxOps, 4*c.fetch.reads, max(1, int(c.s.memory.Size()/8)/max(1, largest)))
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

// performAll performs any number of operations. Unlike those of perform, its results stay valid.
func (c *conn) performAll(ops []kv.Op) (replies []node.Reply) {
	held := 0
	if len(ops) > 0 && !reads(&ops[0]) {
		held = c.working // the values that were read for these writes
	}
	for len(ops) > 0 {
		n := c.part(ops)
		more, size := c.perform(ops[:n], held)
		ops, replies, held = ops[n:], append(replies, more...), held+size
		c.fetch.value = nil
	}
	return replies
}

// ask sends operations to the node. The results are valid until the next call.
func (c *conn) ask(ops []kv.Op, writes bool) (replies []node.Reply) {
	ctx, f := c.deadline(writes), &c.fetch
	err := c.guard(func() error {
		if len(ops) > 1 {
			replies = c.s.node.DoAll(ctx, ops)
			return nil
		}
		f.single[0], replies = c.s.node.Do(ctx, &ops[0], f.value), f.single[:]
		if n := len(f.single[0].Entry.Value); n > cap(f.value) && n <= keptBytes {
			f.value = make([]byte, 0, min(keptBytes, 2*n)) // so that the next one fits
		}
		return nil
	})
	c.release(ctx)
	if err != nil {
		replies = failed(ops, err)
	}
	for i := 0; writes && i < len(ops) && !c.exchange.unrepeatable; i++ {
		c.exchange.unrepeatable = command.MayHaveWritten(&ops[i], &replies[i])
	}
	return replies
}

func failed(ops []kv.Op, err error) []node.Reply {
	replies := make([]node.Reply, len(ops))
	for i := range replies {
		replies[i].Err = err
	}
	return replies
}
