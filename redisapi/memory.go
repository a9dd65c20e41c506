package redisapi

import (
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// A large request is charged to Config.Memory until it is answered (see package clientmem). The connection's
// session charges the results to the same reservation, a clientmem.Room.
const (
	// small is the normal size of a connection's buffer. Memory up to this size is not charged to the budget.
	small = clientmem.Small
	// requestCopies is the number of copies of a request in memory: one as received, and one to send to other
	// nodes.
	requestCopies = 2
	// argBytes is the overhead charged per argument, since each may be a key that needs an operation and a
	// result.
	argBytes = 512
)

// errMemory is the reply to a command that waited for memory and did not get it.
var errMemory = command.Rejection(service.ErrMemory)

// usage is a connection's share of Server.memory, in bytes. The transaction counts its queued commands itself.
type usage struct {
	room    clientmem.Room
	command int // for the arguments of a long command, or the keys that KEYS has found
}

// hold grows or shrinks the connection's memory reservation to its current usage plus extra bytes.
func (c *conn) hold(extra int) error {
	n := requestCopies*(c.in.Size()-small) + c.command + c.session.Held() + extra
	if c.tx.bytes > small {
		n += c.tx.bytes
	}
	c.s.memory.Give(&c.room, c.room.Taken()-n)
	if more := n - c.room.Taken(); more > 0 && !c.s.memory.Take(c.ctx, &c.room, more) {
		return errMemory
	}
	return nil
}

// resize changes the size of the input buffer.
func (c *conn) resize(size int) error {
	if err := c.hold(requestCopies * (size - c.in.Size())); err != nil {
		return err
	}
	c.in.Resize(size)
	return nil
}

// weigh reserves memory for the overhead of a command with many arguments.
func (c *conn) weigh(args [][]byte) error {
	if len(args) <= maxOps {
		return nil
	}
	return c.holdForCommand(len(args) * argBytes)
}

func (c *conn) holdForCommand(bytes int) error {
	c.command = bytes
	err := c.hold(0)
	if err != nil {
		c.command = 0
	}
	return err
}

// rest releases the memory of the commands that have been answered.
func (c *conn) rest() {
	c.command = 0
	c.session.Release()
	_ = c.hold(0) // releasing cannot fail
}
