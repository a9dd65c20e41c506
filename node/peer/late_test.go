package peer

import (
	"bufio"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// This holds wherever the frame was delayed, and however the two clocks differ.
func TestTimeInTransitCountsAgainstTheDeadline(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		idle, way time.Duration // the time before sending, and in transit
		served    bool
	}{
		"at once":              {0, 0, true},
		"after a while":        {50 * time.Second, time.Second, true},
		"late":                 {0, 10 * time.Second, false},
		"late, after a while":  {50 * time.Second, 10 * time.Second, false},
		"very late":            {time.Second, 100 * time.Second, false},
		"just before the time": {0, 10*time.Second - time.Millisecond, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var served atomic.Bool
				p := newPipes()
				hour := kv.NewClock(func() time.Time { return time.Now().Add(time.Hour) })
				t.Cleanup(serveOn(t, p, ServerConfig{Clock: hour}, &fakeNode{serve: func(ctx context.Context, _ *Call) {
					served.Store(!kv.Late(ctx))
				}}, nil))
				s := rawStream(t, p, Writes)
				time.Sleep(tc.idle)
				frame := appendRequestHeader(beginFrame(nil), 1, 0, time.Since(s.lastReply))
				frame = appendCall(frame, 10*time.Second, 1, 1, 0, []kv.Op{put("k", "v")})
				endFrame(frame)
				time.Sleep(tc.way)
				_ = s.conn.SetDeadline(time.Time{})
				if _, err := s.conn.Write(frame); err != nil {
					t.Fatal(err)
				}
				body, err := readFrame(bufio.NewReader(s.conn), nil, defaultMaxFrame)
				if err == nil {
					err = decodeReply(body, &s.rep)
				}
				if err != nil || served.Load() != tc.served || errors.Is(s.rep.results[0].Err, ErrNotSent) == tc.served {
					t.Errorf("served = %v with results %+v, %v; want served = %v, and ErrNotSent exactly if not served",
						served.Load(), s.rep.results, err, tc.served)
				}
			})
		})
	}
}

// The peer measures from when it began to send the reply.
func TestSlowReplyDoesNotAgeTheNextRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		since := make(chan time.Duration, 2)
		p := fakePeer(t, func(conn net.Conn, r *bufio.Reader) {
			for {
				body, err := readFrame(r, nil, defaultMaxFrame)
				if err != nil {
					return
				}
				var req request
				if err := decodeRequest(body, &req); err != nil {
					t.Errorf("decodeRequest = %v, want nil", err)
				}
				since <- req.since
				reply := replyWith(true, 1)
				_, _ = conn.Write(reply[:8]) // The next read reports any error.
				time.Sleep(2 * time.Second)
				_, _ = conn.Write(reply[8:])
			}
		})
		c := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
		for _, want := range []time.Duration{0, 2 * time.Second} {
			if err := c.Do(within(t, time.Minute), callOf(Reads, get("k"))); err != nil {
				t.Fatal(err)
			}
			if got := <-since; got != want {
				t.Errorf("the request reports %v since the last reply, want %v", got, want)
			}
		}
	})
}
