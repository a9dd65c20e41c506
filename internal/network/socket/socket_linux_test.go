package socket

import (
	"net"
	"testing"
	"time"
)

// What came while nobody read is known by its age, and so is who has hung up since.
func TestState(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	from, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	to, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	begin := time.Now()
	if _, err := from.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	await := func(what string, holds func(State) bool) {
		t.Helper()
		for limit := begin.Add(2 * time.Minute); ; time.Sleep(time.Millisecond) {
			s := Of(to)
			if holds(s) {
				return
			}
			if time.Now().After(limit) {
				t.Fatalf("%s: it is %+v", what, s)
			}
		}
	}
	await("bytes wait", func(s State) bool { return s.Waited >= 250*time.Millisecond && !s.HungUp })
	if s := Of(to); s.Waited > time.Since(begin)+time.Second {
		t.Errorf("they have waited for %v, after %v", s.Waited, time.Since(begin))
	}
	from.Close()
	await("the other end has hung up", func(s State) bool { return s.HungUp })
	await("it has given up", State.GivenUp)
	if s := Of(to); s.ClosedAtOnce || s.Stayed == 0 {
		t.Errorf("after a wait and a close: %+v", s)
	}
	if s := Of(nil); s != (State{}) {
		t.Errorf("of none: %+v", s)
	}
}
