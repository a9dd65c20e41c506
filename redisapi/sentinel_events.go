package redisapi

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/socket"
	"github.com/thunderdb/thunderdb/internal/vocab/auth"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"

	"github.com/thunderdb/thunderdb/node"
)

// demotionPatience is how long an isolated node waits for the replies to commands in flight.
const demotionPatience = 500 * time.Millisecond

// keptFor spares the other errors of a pipeline the wait in failsOver.
const keptFor = 200 * time.Millisecond

// discovery is a connection's state for Sentinel.
type discovery struct {
	used atomic.Bool // it has used the node as a Sentinel
	kept time.Time   // when failsOver last waited
}

// isSentinelChannel reports whether any client may subscribe to a channel. The node publishes only on
// the first, but clients subscribe to all three together.
func isSentinelChannel(k kind, name []byte) bool {
	return k == channels && slices.Contains([]string{auth.SwitchChannel, "+replica-reconf-done", "+slave-reconf-done"}, string(name))
}

// transferrer is a Node that tracks its transfers of large values.
type transferrer interface {
	LastTransfer(member string) time.Time
}

var _ transferrer = (*node.Node)(nil)

// RunSentinel takes part in the choice of the nodes for Sentinel clients, until ctx ends. It is for
// package server, which also calls it on nodes that serve no Redis clients.
func (s *Server) RunSentinel(ctx context.Context) error {
	if s.sentinel == nil {
		return nil
	}
	if n, ok := s.node.(transferrer); ok {
		s.sentinel.WatchTransfers(n.LastTransfer)
	}
	return s.sentinel.Run(ctx, sentinelEvents{s})
}

// sentinelEvents implements sentinel.Listener.
type sentinelEvents struct{ *Server }

func (s sentinelEvents) Switched(name, from, to string) {
	s.logger.Info("a Sentinel name has moved", "name", name, "from", from, "to", to)
	oldHost, oldPort := splitAddr(from)
	host, port := splitAddr(to)
	s.subscribers.deliverIf(nil, channels, []byte(auth.SwitchChannel), fmt.Appendf(nil, "%s %s %s %s %s", name, oldHost, oldPort, host, port))
}

// Demoted disconnects all clients, because the node cannot tell which of them came by which name.
func (s sentinelEvents) Demoted(isolated bool) {
	clients := s.clientsWhere(func(c *conn) bool { return !c.discovery.used.Load() })
	s.logger.Info("disconnecting Redis clients, so that they ask Sentinel again", "clients", len(clients), "isolated", isolated)
	for _, c := range clients {
		c.dismiss()
	}
	if !isolated {
		return
	}
	time.AfterFunc(demotionPatience, func() {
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
	if code != "CLUSTERDOWN" && code != "UNCERTAIN" || time.Since(c.discovery.kept) < keptFor {
		return false
	}
	abandoned := c.s.sentinel.Abandons(c.ctx, c.about.since)
	c.discovery.kept = time.Now()
	return abandoned
}
