package socket

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

func TestPendingKeepsInputAfterDisconnect(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	inner, err := Listen("127.0.0.1:0")
	check(err)
	l := DirectListener{inner.(*net.TCPListener)}
	for name, linger := range map[string]int{"close": -1, "reset": 0} {
		client, err := net.Dial("tcp", l.Addr().String())
		check(err)
		_, err = io.WriteString(client, name)
		check(errors.Join(err, client.(*net.TCPConn).SetLinger(linger), client.Close()))
		pending := awaitPending(t, l, func(c Pending) bool { return c.State().HungUp })
		if state := pending.State(); state.Aborted != (name == "reset") {
			t.Errorf("%s: %+v", name, state)
		}
		peeked := pending.Peek(make([]byte, 16))
		c, err := pending.Open()
		check(err)
		read, _ := io.ReadAll(c) // A reset is an error.
		if string(peeked) != name || string(read) != name || c.RemoteAddr() == nil || !Of(c).HungUp {
			t.Errorf("%s: peeked %q and read %q from %v, %+v", name, peeked, read, c.RemoteAddr(), Of(c))
		}
		check(c.Close())
	}
	check(l.Close())
	if _, err := l.AcceptPending(1); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

// awaitPending accepts a connection, and polls it until it is ready.
func awaitPending(t *testing.T, l DirectListener, ready func(Pending) bool) Pending {
	t.Helper()
	var pending []Pending
	for limit := time.Now().Add(time.Minute); len(pending) == 0 || !ready(pending[0]); time.Sleep(time.Millisecond) {
		more, err := l.AcceptPending(2)
		pending = append(pending, more...)
		if err != nil || time.Now().After(limit) {
			t.Fatalf("none of %d connections is ready: %v", len(pending), err)
		}
	}
	return pending[0]
}
