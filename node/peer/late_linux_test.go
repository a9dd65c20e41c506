package peer

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/kv"
)

// kept is a listener that shows the connections it has accepted.
type kept struct {
	net.Listener
	conns chan net.Conn
}

func (l kept) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.conns <- c
	}
	return c, err
}

// What a node finds when it goes on, and its peer has given up, is not served, though
// the deadline has not passed.
func TestWhatIsGivenUpIsNotServed(t *testing.T) {
	t.Parallel()
	var still atomic.Bool // what it does then waits
	going := make(chan struct{})
	clock := kv.NewClock(func() time.Time {
		if still.Load() {
			<-going
		}
		return time.Now()
	})
	l := kept{listen(t, "127.0.0.1:0"), make(chan net.Conn, 1)}
	t.Cleanup(serveOn(t, l, ServerConfig{Clock: clock, Stall: time.Hour}, &fakeNode{serve: func(context.Context, *Call) {
		t.Error("it is served")
	}}, nil))
	c := dialled(t, ClientConfig{}, l.Addr().String())
	s, err := c.connect(c.lanes.all()[Writes], mainConn)
	if err != nil {
		t.Fatal(err)
	}
	conn := <-l.conns
	still.Store(true)
	if _, err := s.conn.Write(requestFrame(time.Hour, "k")); err != nil {
		t.Fatal(err)
	}
	s.conn.Close()
	waitFor(t, func() bool { return socket.Of(conn).GivenUp() })
	still.Store(false)
	close(going)
}
