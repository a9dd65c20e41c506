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

// kept is a listener that reports the connections it accepts.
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

// This holds even if the call's deadline has not passed.
func TestResumedServerSkipsACallWhoseCallerHasDisconnected(t *testing.T) {
	t.Parallel()
	var still atomic.Bool // While it is set, reading the clock blocks the server.
	going := make(chan struct{})
	clock := kv.NewClock(func() time.Time {
		if still.Load() {
			<-going
		}
		return time.Now()
	})
	l := kept{listen(t, "127.0.0.1:0"), make(chan net.Conn, 1)}
	t.Cleanup(serveOn(t, l, ServerConfig{Clock: clock, Stall: time.Hour}, &fakeNode{serve: func(context.Context, *Call) {
		t.Error("the abandoned call was served")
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
