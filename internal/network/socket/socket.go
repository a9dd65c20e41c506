// Package socket adds to package net what a node needs from the operating system's network: limits on connections,
// replaceable sockets for gossip, and details of TCP connections.
//
// [Of] asks the kernel how long something has waited on a TCP connection, because the process may have been stopped
// when it arrived. [Direct] makes small reads and writes cheaper. Both need Linux. On other systems, Of reports no
// wait, and Direct saves nothing.
package socket

import (
	"net"
	"time"
)

// State is what has become of a connection.
type State struct {
	// Waited is how long ago the last bytes came, whether they were read or not.
	Waited time.Duration
	// HungUp says that the other end sends no more: it has closed the connection, or
	// its sending half.
	HungUp bool
	// ClosedAtOnce is set if it is known to have done so right after its last bytes.
	ClosedAtOnce bool
	// Stayed is how long after its last bytes it hung up, or 0 if that is unknown.
	Stayed time.Duration
	// Aborted is set if it has reset a connection on which this end has sent nothing. The time of that is unknown.
	Aborted bool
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

// TCP returns the TCP connection that c is, or that is beneath it, as beneath TLS; nil if there
// is none.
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

// GivenUp reports whether who has sent something does not wait for its answer any more,
// as far as that can be told: it has lain here for a while, and the other end has hung
// up. Some hang up their sending half at once and wait all the same.
func (s State) GivenUp() bool { return s.HungUp && s.Waited >= time.Second }
