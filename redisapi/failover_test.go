package redisapi

import (
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

// partitioned is a node that a test can isolate.
type partitioned struct {
	*fake
	isolated atomic.Bool
}

func (p *partitioned) Isolated() bool { return p.isolated.Load() }

func wantClosedAfter(t *testing.T, c *raw, want string) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(patience))
	if got, err := io.ReadAll(c.in); string(got) != want || err != nil {
		t.Errorf("got %q, %v, want %q and the end of the connection", got, err, want)
	}
}

func TestIsolatedNodeDisconnectsItsClients(t *testing.T) {
	t.Parallel()
	n := &partitioned{fake: newFake(t)}
	s := New(Config{}, n, hclog.NewNullLogger())
	s.started = s.started.Add(-startPatience)
	addr := serve(t, s)
	idle, blocked, subscriber := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	subscriber.do(t, "SUBSCRIBE", "news")
	if _, err := io.WriteString(blocked, "ECHO a\r\nBLPOP q 0\r\nECHO b\r\n"); err != nil {
		t.Fatal(err)
	}
	idle.awaitBlocked(t, 1)
	n.isolated.Store(true)
	late := dialRaw(t, "tcp", addr)
	late.send(t, "ECHO", "c")
	wantClosedAfter(t, idle, "")
	wantClosedAfter(t, blocked, "$1\r\na\r\n")
	wantClosedAfter(t, subscriber, "")
	wantClosedAfter(t, late, "$1\r\nc\r\n")
}

func TestClientThatSawAReplicaIsDisconnectedAtThePromotion(t *testing.T) {
	t.Parallel()
	for _, question := range [][]string{{"ROLE"}, {"INFO", "replication"}} {
		n := &partitioned{fake: newFake(t)}
		n.isolated.Store(true)
		s := New(Config{}, n, hclog.NewNullLogger())
		s.started = s.started.Add(time.Hour) // the outage itself then closes nothing
		addr := serve(t, s)
		asker, other := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
		other.do(t, "ECHO", "a")
		if got := asker.do(t, question...); !strings.Contains(got, "slave\r\n") {
			t.Fatalf("%s before the promotion: got %q, want the role slave", question, got)
		}
		n.isolated.Store(false)
		wantClosedAfter(t, asker, "")
		if got := other.do(t, question...); !strings.Contains(got, "master\r\n") {
			t.Errorf("%s after the promotion: got %q, want the role master", question, got)
		}
	}
}

func TestOutageOutlastsItsPatience(t *testing.T) {
	t.Parallel()
	type step struct {
		at                time.Duration
		isolated, serving bool
		want              bool
	}
	const s = time.Second
	for name, steps := range map[string][]step{
		"lost majority":  {{0, false, true, false}, {1 * s, true, true, false}, {3 * s, true, true, false}, {4 * s, true, true, true}, {5 * s, false, true, false}},
		"short outages":  {{0, false, true, false}, {1 * s, true, true, false}, {3 * s, false, true, false}, {4 * s, true, true, false}, {6 * s, true, true, false}},
		"slow start":     {{0, true, false, false}, {20 * s, true, false, false}, {21 * s, false, true, false}},
		"joining":        {{0, false, false, false}, {600 * s, false, false, false}},
		"isolated start": {{0, true, false, false}, {30 * s, true, false, false}, {33 * s, true, false, true}},
	} {
		began := time.Now()
		o := outage{graceUntil: began.Add(startPatience)}
		for _, step := range steps {
			if got := o.lasts(began.Add(step.at), step.isolated, step.serving); got != step.want {
				t.Errorf("%s: lasts at %+v = %t, want %t", name, step, got, step.want)
			}
		}
	}
}

// A null would look like a timeout, which this command does not have.
func TestBlockedCommandGetsNoReplyOnceItsInputEnds(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	other, blocked := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	blocked.send(t, "BLPOP", "q", "0")
	other.awaitBlocked(t, 1)
	if err := blocked.Conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	wantClosedAfter(t, blocked, "")
}
