package redisapi

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
)

// demotionPatience is how long an isolated node waits for the replies to commands in flight.
const demotionPatience = 500 * time.Millisecond

// keptFor spares the other errors of a pipeline the wait in failsOver.
const keptFor = 200 * time.Millisecond

// sentinelState is a connection's state for Sentinel.
type sentinelState struct {
	used            atomic.Bool // it has used the node as a Sentinel
	sawReplica      atomic.Bool // the last role that it was told is slave
	followsSwitches atomic.Bool // it has subscribed to auth.SwitchChannel by name
	kept            time.Time   // when failsOver last waited
}

// usesSentinel reports whether the client treats the node as a Sentinel on this connection.
func (c *conn) usesSentinel() bool { return c.port == sentinelPort || c.discovery.used.Load() }

// selectsEvents reports whether a channel or pattern is specific to Sentinel events.
func selectsEvents(k kind, name []byte) bool {
	if k == patterns && string(name) == "switch-master" { // node-redis omits the plus sign
		return true
	}
	if k == shards || bytes.IndexAny(name, "+-[") != 0 {
		return false
	}
	subscribed := []string{
		auth.SwitchChannel, "+sdown", "-sdown", "+odown", "-odown", "+new-epoch", "+failover-end",
		"+slave", "+sentinel", "+reboot", "+replica-reconf-done", "+slave-reconf-done",
	}
	return slices.ContainsFunc(subscribed, func(channel string) bool {
		return string(name) == channel || (k == patterns && glob.Match(name, []byte(channel)))
	})
}

// redirectsClients reports whether a channel is open to applications, although some Sentinel clients connect to the
// address in its messages and send their tokens there.
func redirectsClients(k kind, channel []byte) bool {
	return k == channels && (string(channel) == "+sentinel" || string(channel) == "+reboot")
}

// RunSentinel takes part in choosing the nodes that Sentinel clients are directed to, until ctx is done. It is
// meant for package server, which calls it even on nodes that serve no Redis clients.
func (s *Server) RunSentinel(ctx context.Context) error {
	if s.sentinel == nil {
		return nil
	}
	s.sentinel.WatchTransfers(s.node.LastTransfer)
	return s.sentinel.Run(ctx, sentinelEvents{s})
}

// sentinelEvents implements discovery.Listener.
type sentinelEvents struct{ *Server }

// Switched publishes the events of a failover in Redis's order and formats. All of them follow the move,
// so a client that reacts to any with a lookup finds the new node.
func (s sentinelEvents) Switched(sw discovery.Switch) {
	s.logger.Info("a Sentinel name has moved", "name", sw.Name, "from", sw.From, "to", sw.To)
	from := eventAddr(sw.From)
	to := eventAddr(sw.To)
	master := fmt.Sprintf("master %s %s", sw.Name, from)
	for _, p := range []port{sentinelPort, redisPort} {
		if sw.Failed {
			s.publish(p, "+sdown", master)
			s.publish(p, "+odown", fmt.Sprintf("%s #quorum %d/%[2]d", master, sw.Quorum))
		}
		s.publish(p, "+new-epoch", fmt.Sprint(sw.Epoch))
		s.publish(p, "+failover-end", master)
		s.publish(p, auth.SwitchChannel, fmt.Sprintf("%s %s %s", sw.Name, from, to))
		// After a manual failover, this is the only event that node-redis receives.
		s.publish(p, "+slave", fmt.Sprintf("slave %s %s @ %s %s", sw.From, from, sw.Name, to))
	}
}

// PeerChanged publishes one event for each name, as Redis does.
func (s sentinelEvents) PeerChanged(peer discovery.Node, change discovery.PeerChange, masters []discovery.Master) {
	channel := [...]string{discovery.Discovered: "+sentinel", discovery.Failed: "+sdown", discovery.Recovered: "-sdown"}[change]
	for _, p := range []port{sentinelPort, redisPort} {
		addr := p.addrOf(peer)
		if addr == "" {
			continue
		}
		for _, m := range masters {
			s.publish(p, channel, fmt.Sprintf("sentinel %s %s @ %s %s", runID(peer.Name), eventAddr(addr), m.Name, eventAddr(m.Node.Addr)))
		}
	}
}

// publish sends an event to this node's subscribers on one port. A subscriber of * on the Redis port may
// be an application or Lettuce, so it gets only the event that Lettuce needs.
func (s sentinelEvents) publish(p port, channel, message string) {
	wants := func(who *subscriber) bool {
		return who.c.port == p && (who.c.usesSentinel() || channel == auth.SwitchChannel)
	}
	s.eventSubscribers.deliverIf(wants, channels, []byte(channel), []byte(message))
	if p == redisPort {
		s.subscribers.deliverIf(wants, channels, []byte(channel), []byte(message))
	}
}

func eventAddr(addr string) string {
	host, port := splitAddr(addr)
	return host + " " + port
}

// LostMajority disconnects the subscribers of events, so that they follow another Sentinel.
func (s sentinelEvents) LostMajority() {
	for _, c := range s.clientsWhere((*conn).usesSentinel, (*conn).subscribes) {
		c.dismiss()
	}
}

// Demoted disconnects all clients, because the node cannot tell which of them came by which name.
// Cluster clients came by none, so they stay unless the node is isolated.
func (s sentinelEvents) Demoted(isolated bool) {
	clients := s.clientsWhere(func(c *conn) bool { return !c.usesSentinel() && (isolated || !c.port.isCluster()) })
	s.logger.Info("disconnecting Redis clients, so that they ask Sentinel again", "clients", len(clients), "isolated", isolated)
	for _, c := range clients {
		c.dismiss()
	}
	if !isolated {
		return
	}
	time.AfterFunc(timelimit.Of(demotionPatience), func() {
		if !s.sentinel.Isolated() {
			return
		}
		for _, c := range clients {
			if tcp := socket.TCP(c.Conn.Conn); tcp != nil {
				_ = tcp.CloseWrite() // keeps the replies that were sent; fails only if it is closed
			}
		}
	})
}

// failsOver reports whether the connection should be closed instead of reporting err. Workers that would
// reconnect to the name's next node exit after an error reply.
func (c *conn) failsOver(err error) bool {
	code := resp.Error(err.Error()).Code()
	isOutage := code == "CLUSTERDOWN" || code == "UNCERTAIN"
	if !isOutage || time.Since(c.discovery.kept) < keptFor {
		return false
	}
	abandoned := c.s.sentinel.Abandons(c.ctx, c.about.since)
	c.discovery.kept = time.Now()
	return abandoned
}
