package socket

import (
	"context"
	"net"
)

// Direct returns a connection that behaves like c, and makes its small reads and writes without
// telling Go's scheduler. They never block. But the scheduler cannot know that: it wakes a thread to
// watch each one, and another to take over if it lasts 20 µs.
//
// It returns c itself unless that is a TCP connection on Linux.
//
// The scheduler does not see these calls, so preemption in an otherwise idle process can lag by 250 ms.
//
// After each reply, a connection still makes one read that finds nothing, because Go's poller requires that before it
// waits. Avoiding that read would take a coroutine per connection, and save at most 3% of the CPU time.
func Direct(c net.Conn) net.Conn {
	if tcp, ok := c.(*net.TCPConn); ok {
		return direct(tcp)
	}
	return c
}

// Dial connects to a host:port by TCP. The connection is [Direct].
func Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	return Direct(c), err
}

// DirectListener makes each connection that it accepts [Direct].
type DirectListener struct{ *net.TCPListener }

// Accept waits for the next connection.
func (l DirectListener) Accept() (net.Conn, error) {
	c, err := l.TCPListener.Accept()
	return Direct(c), err
}
