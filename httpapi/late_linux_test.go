package httpapi

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// lateListener delays Accept until the socket's state satisfies until. It imitates a process that was paused.
type lateListener struct {
	net.Listener
	t     *testing.T
	until func(socket.State) bool
}

func (l lateListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	for err == nil && !l.until(socket.Of(c)) && l.t.Context().Err() == nil {
		time.Sleep(time.Millisecond)
	}
	return c, err
}

// A write that waited for a paused process gets only the rest of its timeout, or no time if its client has
// disconnected.
func TestTimeInTheAcceptQueueCountsAgainstAWritesTimeout(t *testing.T) {
	t.Parallel()
	const request = 500 * time.Millisecond
	for name, test := range map[string]struct {
		lines  string
		leaves bool
		late   bool
	}{
		"put":           {"PUT /v1/kv/k HTTP/1.1", false, true},
		"delete":        {"DELETE /v1/kv/k HTTP/1.1", false, true},
		"legacy":        {"DELETE /delete/k HTTP/1.1", false, true},
		"get":           {"GET /v1/kv/k HTTP/1.1", false, false},
		"patient":       {"PUT /v1/kv/k HTTP/1.1", false, false},
		"it says so":    {"PUT /v1/kv/k HTTP/1.1\r\nThunderDB-Timeout: 0.5s", false, true},
		"it has gone":   {"PUT /v1/kv/k HTTP/1.1", true, true},
		"a read, alone": {"GET /v1/kv/k HTTP/1.1", true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			late := make(chan bool, 1)
			f := newFake(t)
			f.do = func(ctx context.Context, _ *kv.Op) error {
				late <- kv.Late(ctx)
				return peer.ErrLate
			}
			timeouts := Timeouts{Request: request}
			waits := func(s socket.State) bool { return s.Waited >= request }
			if name == "patient" || name == "it says so" || test.leaves {
				timeouts.Request = time.Hour
			}
			if test.leaves {
				waits = socket.State.GivenUp
			}
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithCancel(t.Context())
			served := make(chan error, 1)
			server := f.serve(t, Config{Timeouts: timeouts})
			c := dial(t, l.Addr().String())
			if _, err := c.Write([]byte(test.lines + "\r\nHost: x\r\nContent-Length: 0\r\n\r\n")); err != nil {
				t.Fatal(err)
			}
			// Serving starts only now, because the wait of a connection without data counts from its opening.
			go func() { served <- server.Serve(ctx, lateListener{l, t, waits}) }()
			if test.leaves {
				_ = c.Close()
			} else if resp, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || resp.StatusCode != 503 {
				t.Errorf("ReadResponse = %v, %v; want 503", resp, err)
			}
			if got := <-late; got != test.late {
				t.Errorf("kv.Late = %v, want %v", got, test.late)
			}
			stop()
			if err := <-served; err != nil && !strings.Contains(err.Error(), "cut off") {
				t.Error(err)
			}
		})
	}
}
