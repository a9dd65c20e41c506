package peer

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// started sends a call through a fan-out of its own, and returns the channel that receives its outcomes.
func started(t *testing.T, c *Client, call *Call, timeout time.Duration) <-chan error {
	t.Helper()
	var out Fanout
	done := make(chan error, 2)
	if err := out.Add(c, call, time.Now().Add(timeout), func(err error) { done <- err }); err != nil {
		t.Fatal(err)
	}
	out.Send()
	return done
}

// heldPeer returns a client of a peer that reports each key, and then waits for a value from release.
func heldPeer(t *testing.T, cfg ClientConfig) (c *Client, seen chan string, release chan struct{}) {
	t.Helper()
	seen, release = make(chan string, 9), make(chan struct{})
	p := newPipes()
	t.Cleanup(serveOn(t, p, ServerConfig{}, &fakeNode{serve: func(_ context.Context, call *Call) {
		for _, op := range call.Ops {
			seen <- string(op.Key)
		}
		<-release
	}}, nil))
	t.Cleanup(func() { close(release) })
	cfg.Dial = p.dial
	return dialled(t, cfg, "server:1"), seen, release
}

func TestFanoutDoesNotWaitForASlowPeer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow, _, release := heldPeer(t, ClientConfig{})
		p := newPipes()
		t.Cleanup(serveOn(t, p, ServerConfig{}, &fakeNode{data: map[string][]byte{"k": []byte("v")}}, nil))
		fast := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
		for range 2 { // while connecting, and on idle connections
			var out Fanout
			ended := make(chan *Call, 4)
			calls := []*Call{callOf(ReplicaReads, get("k")), callOf(ReplicaReads, get("k"))}
			for i, c := range []*Client{slow, fast} {
				if err := out.Add(c, calls[i], time.Now().Add(time.Minute), func(err error) {
					if err != nil {
						t.Error(err)
					}
					ended <- calls[i]
				}); err != nil {
					t.Fatal(err)
				}
			}
			out.Send()
			if first := <-ended; first != calls[1] || string(first.Results[0].Entry.Value) != "v" {
				t.Errorf("the first call to end has the results %+v, want the fast peer's value v", first.Results)
			}
			release <- struct{}{}
			synctest.Wait()
			if len(ended) != 1 || <-ended != calls[0] {
				t.Error("the slow call did not end exactly once")
			}
		}
	})
}

func TestFanoutDropsCallsThatExpireInTheQueue(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		ops  int // of the first call; a frame takes one
		want error
	}{
		"unsent":      {ops: 1},
		"partly sent": {ops: 2, want: context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c, seen, release := heldPeer(t, ClientConfig{FrameBytes: 1})
				call := callOf(ReplicaWrites, put("first", "v"), put("rest", "v"))
				call.Ops, call.Results = call.Ops[:tc.ops], call.Results[:tc.ops]
				first := started(t, c, call, time.Second)
				<-seen
				late := started(t, c, callOf(ReplicaWrites, put("late", "v")), time.Second)
				time.Sleep(time.Second + answerGrace/2)
				release <- struct{}{}
				if err := <-first; !errors.Is(err, tc.want) || errors.Is(err, ErrNotSent) {
					t.Errorf("the first call: got %v, want %v", err, tc.want)
				}
				if err := <-late; !errors.Is(err, ErrUnavailable) || !errors.Is(err, ErrNotSent) {
					t.Errorf("the queued call: %v, want ErrUnavailable and ErrNotSent", err)
				}
				time.Sleep(time.Second)
				if c.Silent(time.Now()) != 0 {
					t.Error("the expired calls still count as queued")
				}
				started(t, c, callOf(ReplicaWrites, put("last", "v")), time.Minute)
				if key := <-seen; key != "last" {
					t.Errorf("%q was sent, want last", key)
				}
			})
		})
	}
}

func TestFanoutEndsCallsWhenTheConnectionFails(t *testing.T) {
	t.Parallel()
	for name, closed := range map[string]bool{"stalled": false, "closed": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p := fakePeer(t, func(_ net.Conn, r *bufio.Reader) { io.Copy(io.Discard, r) })
				c := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
				sent := started(t, c, callOf(ReplicaWrites, put("k", "v")), time.Minute)
				synctest.Wait()
				queued := started(t, c, callOf(ReplicaWrites, put("l", "v")), time.Minute)
				if closed {
					c.Close()
				}
				if err := <-sent; !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrNotSent) {
					t.Errorf("the call in flight: %v, want ErrUnavailable without ErrNotSent", err)
				}
				if err := <-queued; !errors.Is(err, ErrUnavailable) || !errors.Is(err, ErrNotSent) {
					t.Errorf("the queued call: %v, want ErrUnavailable and ErrNotSent", err)
				}
			})
		})
	}
}

func TestFanoutRefusesWithoutACallback(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, seen, _ := heldPeer(t, ClientConfig{QueueBytes: 1000})
		large := put("k", strings.Repeat("v", 800))
		started(t, c, callOf(ReplicaWrites, large), time.Minute)
		<-seen
		for want, timeout := range map[error]time.Duration{ErrOverloaded: time.Minute, context.DeadlineExceeded: 0} {
			var out Fanout
			err := out.Add(c, callOf(ReplicaWrites, large), time.Now().Add(timeout), func(error) { t.Error("the callback ran") })
			out.Send()
			if !errors.Is(err, want) || !errors.Is(err, ErrNotSent) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}
