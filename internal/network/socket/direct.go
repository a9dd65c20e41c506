package socket

import (
	"context"
	"net"
)

// Direct wraps c so that small reads and writes use raw system calls, which bypass Go's scheduler. These calls
// never block, but the scheduler cannot know that. It would wake a thread to monitor each call, and another to
// take over if the call lasted 20 µs.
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

// Dial opens a TCP connection to host:port, and wraps it with [Direct].
func Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	return Direct(c), err
}

// DirectListener wraps each accepted connection with [Direct].
type DirectListener struct{ *net.TCPListener }

// Accept implements net.Listener.
func (l DirectListener) Accept() (net.Conn, error) {
	c, err := l.TCPListener.Accept()
	return Direct(c), err
}
