package redisapi

import (
	"github.com/thunderdb/thunderdb/internal/clientmem"
	"github.com/thunderdb/thunderdb/internal/resp"
)

// What connections hold beyond their buffers comes out of one budget, Config.Memory, by the rules
// of package clientmem: a large request until it is answered, and what was read until it is sent.
const (
	// small is the size of a connection's buffer. That much is free.
	small = clientmem.Small
	// requestCopies is how often a request is in memory: as it came, and on its way to other
	// nodes.
	requestCopies = 2
	// argBytes is what an argument takes beside its own bytes: it may be a key, with an
	// operation and its result.
	argBytes = 512
)

// errMemory is the reply after waiting for memory in vain.
const errMemory = resp.Error("OOM command not allowed: requests in flight use all of the node's request memory; retry later or send less at once")

// usage is a connection's share of Server.memory, in bytes.
type usage struct {
	room    clientmem.Room
	working int // for the values of running commands
	scratch int // for what their handlers reserved
	words   int // for the arguments of a long command
	queued  int // for a transaction
}

// reserve implements command.Keyspace.Reserve. Handlers run one at a time, so they share the memory.
func (c *conn) reserve(n int) error {
	c.scratch = n
	err := c.work(c.working)
	if err != nil {
		c.scratch = 0
	}
	return err
}

// hold takes more of the budget, and waits for it, or gives back, so that the connection has n
// bytes in all.
func (c *conn) hold(n int) error {
	c.s.memory.Give(&c.room, c.room.Taken()-n)
	if more := n - c.room.Taken(); more > 0 && !c.s.memory.Take(c.ctx, &c.room, more) {
		return errMemory
	}
	return nil
}

// tryHold is hold where nobody has to wait, and reports whether it was done.
func (c *conn) tryHold(n int) bool {
	c.s.memory.Give(&c.room, c.room.Taken()-n)
	more := n - c.room.Taken()
	return more <= 0 || c.s.memory.TryTake(&c.room, more)
}

// resize gives the connection a buffer of so many bytes for what comes.
func (c *conn) resize(size int) error {
	more := requestCopies * (size - c.in.Size())
	if err := c.hold(c.forBuffer() + more + c.working); err != nil {
		return err
	}
	c.in.Resize(size)
	return nil
}

// weigh has the connection hold what it makes of the words of a command, where those are many.
func (c *conn) weigh(args [][]byte) error {
	if len(args) <= maxOps {
		return nil
	}
	c.words = len(args) * argBytes
	err := c.work(c.working)
	if err != nil {
		c.words = 0
	}
	return err
}

// rest has the connection hold nothing more for commands.
func (c *conn) rest() {
	c.words, c.scratch = 0, 0
	_ = c.work(0) // to give back needs no waiting
}

// work has the connection hold n bytes for commands under way, beside its buffer.
func (c *conn) work(n int) error {
	if err := c.hold(c.forBuffer() + n); err != nil {
		return err
	}
	c.working = n
	return nil
}

// tryWork is work where nobody has to wait, and reports whether it was done.
func (c *conn) tryWork(n int) bool {
	if !c.tryHold(c.forBuffer() + n) {
		return false
	}
	c.working = n
	return true
}

// forBuffer returns what the connection holds for its buffer, for the words of a long command, and
// for what waits for EXEC.
func (c *conn) forBuffer() int {
	n := requestCopies*(c.in.Size()-small) + c.words + c.scratch
	if c.queued > small {
		n += c.queued
	}
	return n
}
