package redisapi

import (
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/redis/command"
	"github.com/thunderdb/thunderdb/internal/service"
)

// A connection holds a large request in Config.Memory until it is answered, by the rules of package
// clientmem. Its session holds the results in the same room.
const (
	// small is the size of a connection's buffer. That much is free.
	small = clientmem.Small
	// requestCopies is how often a request is in memory: as it arrived, and on its way to other nodes.
	requestCopies = 2
	// argBytes is what an argument takes beside its own bytes: it may be a key, with an operation and its result.
	argBytes = 512
)

// errMemory is the reply after waiting for memory in vain.
var errMemory = command.Rejection(service.ErrMemory)

// usage is a connection's share of Server.memory, in bytes. The transaction counts its queued commands itself.
type usage struct {
	room    clientmem.Room
	command int // for the arguments of a long command, or the keys that KEYS has found
}

// hold takes or releases memory, so that the room covers the connection's usage and extra bytes.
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

// weigh holds the memory for a command with many arguments.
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
