package peer

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
)

// pipes is a network of one address for tests with a clock of their own: it
// is the listener there, and dials it.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	close  func()
	dials  atomic.Int64
}

func newPipes() *pipes {
	p := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	p.close = sync.OnceFunc(func() { close(p.closed) })
	return p
}

func (p *pipes) dial(ctx context.Context, _ string) (net.Conn, error) {
	p.dials.Add(1)
	here, there := net.Pipe()
	select {
	case p.conns <- acceptedPipe{there}:
		return here, nil
	case <-p.closed:
		return nil, errors.New("connection refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	p.close()
	return nil
}

func (p *pipes) Addr() net.Addr { return pipeAddr{} }

// acceptedPipe shows the caller the end of the stream when the server shuts down its sending half, as TCP does.
type acceptedPipe struct{ net.Conn }

func (p acceptedPipe) CloseWrite() error { return p.Close() }

type pipeAddr struct{}

func (pipeAddr) Network() string { return "pipe" }
func (pipeAddr) String() string  { return "pipe" }
