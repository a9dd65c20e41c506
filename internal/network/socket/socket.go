// Package socket adds to package net what a node needs from the operating system's network: limits on connections,
// replaceable sockets for gossip, and details of TCP connections.
//
// [Of] asks the kernel how long ago data arrived on a TCP connection, because the process may have been paused
// since. [Direct] makes small reads and writes cheaper. Both need Linux. On other systems, Of reports no wait,
// and Direct saves nothing.
package socket

import (
	"net"
	"time"
)

// State is the kernel's view of a TCP connection.
type State struct {
	// Waited is the time since data last arrived, whether or not it has been read.
	Waited time.Duration
	// HungUp is set if the peer has closed or half-closed the connection.
	HungUp bool
	// ClosedAtOnce is set if the peer is known to have hung up right after sending its last data.
	ClosedAtOnce bool
	// Stayed is the time between the peer's last data and its hang-up, or 0 if that is unknown.
	Stayed time.Duration
	// Aborted is set if the peer reset the connection before this end sent anything. The time of the reset is
	// unknown.
	Aborted bool
	// Acknowledged is the number of bytes that the peer has received, or 0 if that is unknown.
	Acknowledged int64
}

// Of returns the state of a connection. It is a system call. A simulated connection may have a method SocketState instead.
func Of(c net.Conn) State {
	if simulated, ok := c.(interface{ SocketState() State }); ok {
		return simulated.SocketState()
	}
	if tcp := TCP(c); tcp != nil {
		return ofTCP(tcp)
	}
	return State{}
}

// TCP unwraps layers such as TLS, and returns the underlying TCP connection, or nil if there is none.
func TCP(c net.Conn) *net.TCPConn {
	for {
		over, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		c = over.NetConn()
	}
	tcp, _ := c.(*net.TCPConn)
	return tcp
}

// GivenUp reports whether the client has probably abandoned its request: it has hung up, and the request arrived
// at least a second ago. A hang-up alone is not enough, because some clients half-close right after sending and
// still wait for the response.
func (s State) GivenUp() bool { return s.HungUp && s.Waited >= time.Second }
