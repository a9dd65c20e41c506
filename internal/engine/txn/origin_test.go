package txn

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/node/peer"
)

// remote is the Substrate of a node whose executor is a function.
type remote struct {
	Substrate
	executor func(*frame) reply
}

func (remote) Name() string             { return "origin" }
func (remote) Enabled(bool) error       { return nil }
func (remote) Replicas([]byte) []string { return []string{"executor"} }

func (r remote) SendOn(_ context.Context, _ string, channel uint8, message []byte) ([]byte, error) {
	var journal uint8
	if message[0] == journalMessage {
		journal, message = message[1], message[2:]
	}
	if channel != journal {
		return nil, fmt.Errorf("a frame for journal %d is on channel %d", journal, channel)
	}
	f, err := decodeFrame(message[1:])
	var answer Encoder
	answer.reply(new(r.executor(f)))
	return answer, err
}

// While its node is paused, the executor may serve a waiter and then forget the result.
func TestBlockedRequestIsNotResentAfterALongPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, token, runs := New(Config{}), uint64(1), 0
		l.Attach(remote{executor: func(f *frame) reply {
			r := reply{executor: "executor", token: token, ignored: f.token != token}
			origin := l.endpoints.of(0).origin
			switch {
			case r.ignored:
			case len(f.requests) > 0:
				runs++
				r.results = []result{(&request{wireRequest: f.requests[0]}).notice()}
			case token == 1: // the reply to this heartbeat waits for the paused node
				origin.deliver(f.session, &reply{token: token}) // the executor asks before it serves a waiter
				time.Sleep(2 * sessionTimeout)
				token++
			}
			return r
		}})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		go l.endpoints.of(0).origin.run(ctx)
		_, err := l.Do(t.Context(), Request{Program: "pop", Waiter: patient{}})
		if !errors.Is(err, peer.ErrUnavailable) || errors.Is(err, peer.ErrNotSent) || runs != 1 {
			t.Errorf("after %d runs: %v; want one run and an unknown outcome", runs, err)
		}
	})
}

// patient is a Waiter that never stops waiting.
type patient struct{}

func (patient) Gone() <-chan struct{}    { return nil }
func (patient) Expired() <-chan struct{} { return nil }

// A pushed result moves a call while a frame that has it again is on its way, and that frame is ignored.
func TestIgnoredFrameDoesNotCountForAMovedCall(t *testing.T) {
	t.Parallel()
	l := New(Config{})
	from, to := l.endpoints.of(1).origin, l.endpoints.of(0).origin
	l.Attach(remote{executor: func(f *frame) reply {
		if f.session == to.session {
			return reply{executor: "executor"}
		}
		status, data := failure(errSpans)
		from.deliver(from.session, &reply{results: []result{{id: f.requests[0].id, status: status, data: data}}})
		to.exchange(t.Context(), false)
		return reply{executor: "executor", token: 1, ignored: true}
	}})
	c, _ := from.enqueue(t.Context(), &Request{Program: "write"})
	if from.exchange(t.Context(), false); c.origin != to {
		t.Fatalf("the call has not moved: %v", from.lastErr)
	}
	if l.abandon(c, context.DeadlineExceeded); !errors.Is(c.err, peer.ErrUnavailable) || errors.Is(c.err, peer.ErrNotSent) {
		t.Errorf("got %v, want an unknown outcome", c.err)
	}
}
