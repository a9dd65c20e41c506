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

// A frame is as old as it is, wherever it has waited and whatever the clocks say: its
// calls are served up to their deadlines, and not for as long again.
func TestFramesAgeOnTheirWay(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		idle, way time.Duration // before it is sent, and until it comes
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
					t.Errorf("served: %v, %+v, %v", served.Load(), s.rep.results, err)
				}
			})
		})
	}
}

// An answer that takes its time to come makes the next question no older: the peer counts
// from when it began to send.
func TestAgeAfterALongAnswer(t *testing.T) {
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
					t.Error(err)
				}
				since <- req.since
				reply := replyWith(true, 1)
				_, _ = conn.Write(reply[:8]) // an error is met by the next read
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
				t.Errorf("asked %v after the last word, want %v", got, want)
			}
		}
	})
}
