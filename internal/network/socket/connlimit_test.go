package socket

import (
	"net"
	"slices"
	"testing"
)

// testConn is a connection from an address.
type testConn struct {
	net.Conn
	from   net.TCPAddr
	closed bool
}

func (c *testConn) RemoteAddr() net.Addr { return &c.from }
func (c *testConn) Close() error         { c.closed = true; return nil }

func from(host byte, port int) *testConn {
	return &testConn{from: net.TCPAddr{IP: net.IPv4(10, 0, 0, host), Port: port}}
}

// One host that opens many connections loses its own.
func TestTheCrowdMakesRoom(t *testing.T) {
	t.Parallel()
	var c ConnLimit
	honest := from(1, 1)
	c.Enter(honest, 4)
	var crowd []*testConn
	for port := range 100 {
		crowd = append(crowd, from(2, port))
		c.Enter(crowd[port], 4)
	}
	other := from(3, 1)
	if closed := c.Enter(other, 4); !slices.Equal(closed, []net.Conn{crowd[97]}) {
		t.Errorf("closed %v", closed)
	}
	for port, one := range crowd {
		if one.closed != (port < 98) {
			t.Errorf("connection %d of the crowd: closed is %v", port, one.closed)
		}
	}
	if honest.closed || other.closed {
		t.Error("a host with one connection lost it")
	}
}

// client is a connection whose server may be at work.
type client struct {
	*testConn
	since int64
	works bool
}

func (c client) WaitsSince() (int64, bool) { return c.since, !c.works }
func (c client) Cut()                      { c.closed = true }

// Who has kept the server waiting for longest goes, and nobody whom it works for.
func TestClients(t *testing.T) {
	t.Parallel()
	var c ConnLimit
	works, recent, silent := client{from(1, 1), 1, true}, client{from(1, 2), 3, false}, client{from(1, 3), 2, false}
	for _, one := range []client{works, recent, silent} {
		c.Enter(one, 2)
	}
	if works.closed || recent.closed || !silent.closed {
		t.Errorf("closed: %v, %v, %v", works.closed, recent.closed, silent.closed)
	}
}

func TestLeave(t *testing.T) {
	t.Parallel()
	var c ConnLimit
	for port := range 10 {
		one := from(1, port)
		if closed := c.Enter(one, 1); closed != nil {
			t.Fatalf("%v was closed though all others had left", closed)
		}
		c.Leave(one)
		c.Leave(one)
	}
	for one := range c.All() {
		t.Errorf("%v is left", one)
	}
}
