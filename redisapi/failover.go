package redisapi

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// Redis clients look for another server only when their connection ends. So a node without a majority
// closes its connections. It still accepts new ones, for health checks and monitoring.

const (
	// outagePatience is how long the node and a connection must both have been without a majority.
	outagePatience = 3 * time.Second
	// startPatience is how long a node that has never served may wait for the other members.
	startPatience = 30 * time.Second
	outagePoll    = 250 * time.Millisecond
)

// errHangUp closes the connection in place of a reply. Many workers exit after an error reply, or take
// a null for a timeout, but all reconnect.
const errHangUp = resp.Error("CLUSTERDOWN the node is closing this connection")

// outage tracks how long a node has been isolated.
type outage struct {
	graceUntil time.Time // zero once the node has served
	since      time.Time // zero unless it is isolated
}

// lasts takes an observation, and reports whether clients should leave.
func (o *outage) lasts(now time.Time, isolated, serving bool) bool {
	if serving && !isolated {
		o.graceUntil = time.Time{}
	}
	switch {
	case !isolated || now.Before(o.graceUntil):
		o.since = time.Time{}
		return false
	case o.since.IsZero():
		o.since = now
	}
	return now.Sub(o.since) >= outagePatience
}

// shedClients closes connections during an outage and at its end, until ctx ends.
func (s *Server) shedClients(ctx context.Context) {
	o := outage{graceUntil: s.started.Add(startPatience)}
	tick := time.NewTimer(sleep.Aligned(outagePoll))
	defer tick.Stop()
	for {
		if o.lasts(time.Now(), s.service.Isolated(), s.node.Serves() == nil) {
			for _, c := range s.clientsWhere(func(c *conn) bool { return time.Since(c.about.since) >= outagePatience }) {
				c.dismiss()
			}
		}
		s.announcePromotion()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			tick.Reset(sleep.Aligned(outagePoll))
		}
	}
}

// announcePromotion closes the connections that last saw the role slave, once the node is a master again.
// Some clients read the role only when they connect, and send no writes to a replica.
func (s *Server) announcePromotion() {
	if !s.reportedReplica.Load() || !s.isMaster() {
		return
	}
	s.reportedReplica.Store(false)
	for _, c := range s.clientsWhere(func(c *conn) bool { return c.discovery.sawReplica.Load() }) {
		c.dismiss()
	}
}

// dismiss closes the connection after the replies to what it has received. A blocked command gets
// none, unless it is being served. Any goroutine may call it.
func (c *conn) dismiss() {
	c.stopWaiting(errHangUp)
	c.finish()
}

// hangUp sends no further replies, and starts no further commands.
func (c *conn) hangUp() {
	c.repliesOff = true
	c.out.Mute = true
	c.quit.Store(true)
}
