package redisapi

import (
	"math"
	"time"
)

// At the connection limit, idle connections close first. Of those in use, the newest goes first, so a
// burst of connections displaces no established client.

const (
	// idleAfter is how long after its last reply a connection counts as idle.
	idleAfter = 2 * time.Second
	// tooManyClients has Redis's text, which client libraries treat as a reason to reconnect.
	tooManyClients = "-ERR max number of clients reached\r\n"
)

func (c *conn) inUse() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	since := c.idleSince.Load()
	return c.grant != nil && (since == 0 || time.Since(time.Unix(0, since)) < idleAfter)
}

// WaitsSince implements socket.Client.
func (c *conn) WaitsSince() (rank int64, waits bool) {
	rank, waits = c.Conn.WaitsSince()
	if c.inUse() {
		c.mu.Lock()
		defer c.mu.Unlock()
		return math.MaxInt64 - c.about.id, waits || c.about.last != "" // a busy one finishes its commands first
	}
	return rank, waits
}

// Evict implements socket.Evictable. A blocked command that is being served still gets its reply.
func (c *conn) Evict() {
	if !c.inUse() {
		c.Cut()
		return
	}
	c.s.stats.rejected.Add(1)
	c.evicted.Store(true)
	c.dismiss()
	c.cutWhenStalled()
}

// cutWhenStalled ends an eviction if the client stops reading its last replies.
func (c *conn) cutWhenStalled() {
	time.AfterFunc(idleAfter, func() {
		if c.Stalled(time.Now().Add(-idleAfter)) {
			c.Cut()
		} else if c.evicted.Load() {
			c.cutWhenStalled()
		}
	})
}
