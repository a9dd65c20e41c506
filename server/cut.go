package server

import (
	"context"
	"errors"
	"net"
)

// errCut is the error for dialing or using a peer connection while Config.Cut simulates a partition.
var errCut = errors.New("simulated network partition")

// dialPeer connects to another node.
func (i *instance) dialPeer(ctx context.Context, addr string) (net.Conn, error) {
	if i.Cut == nil {
		return i.tls.Dial(ctx, addr)
	}
	if i.Cut() {
		return nil, errCut
	}
	c, err := i.tls.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &cuttable{Conn: c, cut: i.Cut}, nil
}

// peers returns the listener for other nodes.
func (i *instance) peers() net.Listener {
	if i.Cut == nil {
		return i.tls.Peers(i.peer)
	}
	return &cuttableListener{Listener: i.tls.Peers(i.peer), cut: i.Cut}
}

type cuttableListener struct {
	net.Listener
	cut func() bool
}

// Accept implements net.Listener.
func (l *cuttableListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &cuttable{Conn: c, cut: l.cut}, nil
}

// cuttable is a connection that closes and fails if it is used during a simulated network partition.
type cuttable struct {
	net.Conn
	cut func() bool
}

// NetConn returns the underlying connection, so that package socket can reach its file descriptor.
func (c *cuttable) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *cuttable) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.cut() {
		_ = c.Close()
		return 0, errCut
	}
	return n, err
}

// Write implements net.Conn.
func (c *cuttable) Write(b []byte) (int, error) {
	if c.cut() {
		_ = c.Close()
		return 0, errCut
	}
	return c.Conn.Write(b)
}
