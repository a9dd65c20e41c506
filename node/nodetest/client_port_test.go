package nodetest

import (
	"context"
	"net"
)

// clientPort is a listener for clients. Its connections are pipes, which the network's faults do not affect.
type clientPort struct {
	clients chan net.Conn
	closed  context.Context
	close   context.CancelFunc
}

// newClientPort returns a port that is closed when ctx is canceled, at the latest.
func newClientPort(ctx context.Context) *clientPort {
	p := &clientPort{clients: make(chan net.Conn)}
	p.closed, p.close = context.WithCancel(ctx)
	return p
}

// connect returns a client's end of a new connection, or nil if the port is closed.
func (p *clientPort) connect() net.Conn {
	here, there := net.Pipe()
	select {
	case p.clients <- there:
		return here
	case <-p.closed.Done():
		return nil
	}
}

// Accept implements net.Listener.
func (p *clientPort) Accept() (net.Conn, error) {
	select {
	case c := <-p.clients:
		return c, nil
	case <-p.closed.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (p *clientPort) Close() error {
	p.close()
	return nil
}

// Addr implements net.Listener.
func (p *clientPort) Addr() net.Addr { return nil }
