package node

import (
	"context"
	"net"
	"sync"
	"syscall"
)

// pipeNetwork connects nodes in memory, so that a cluster can run in a synctest bubble.
type pipeNetwork struct {
	listeners sync.Map // *pipeListener by address
}

func (n *pipeNetwork) listen(name string) net.Listener {
	l := &pipeListener{addr: pipeAddr(name + ":1"), conns: make(chan net.Conn)}
	l.open, l.stop = context.WithCancel(context.Background())
	n.listeners.Store(l.addr.String(), l)
	return l
}

func (n *pipeNetwork) dial(ctx context.Context, addr string) (net.Conn, error) {
	found, ok := n.listeners.Load(addr)
	if !ok {
		return nil, syscall.ECONNREFUSED
	}
	l := found.(*pipeListener)
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.open.Done():
		return nil, syscall.ECONNREFUSED
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type pipeListener struct {
	addr  pipeAddr
	conns chan net.Conn
	open  context.Context // is cancelled by Close
	stop  context.CancelFunc
}

func (l *pipeListener) Addr() net.Addr { return l.addr }

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.stop()
	return nil
}

type pipeAddr string

func (pipeAddr) Network() string  { return "pipe" }
func (a pipeAddr) String() string { return string(a) }
