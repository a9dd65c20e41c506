package nodetest

import (
	"sync/atomic"
	"time"
)

// Clock is the wall clock of a node's machine. It runs at the normal rate, with an offset that the test sets
// and that survives restarts of the node. Its methods are safe for concurrent use.
type Clock struct {
	offset  atomic.Int64 // nanoseconds
	cluster *Cluster     // may be nil
	name    string
}

// Now returns the current time plus the clock's offset.
func (c *Clock) Now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

// Jump moves the clock forward by d, or backward if d is negative.
func (c *Clock) Jump(d time.Duration) { c.report(time.Duration(c.offset.Add(int64(d)))) }

// Set sets the clock's offset from the true time to d.
func (c *Clock) Set(d time.Duration) {
	c.offset.Store(int64(d))
	c.report(d)
}

func (c *Clock) report(offset time.Duration) {
	if c.cluster != nil {
		c.cluster.event("fault: the clock of %s is off by %v", c.name, offset)
	}
}
