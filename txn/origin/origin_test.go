package origin

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// newTestClient returns a client without a node, whose origins do not run.
func newTestClient() *Client {
	c := &Client{Memory: work.Fixed(512 << 20), Homes: new(storage.Homes), Limits: new(Limits)}
	origins := []*Origin{c.NewOrigin(0, nil), c.NewOrigin(1, nil)}
	c.At = func(j claim.Journal) *Origin { return origins[j] }
	return c
}

// remote is the Node of a node whose executor is a function.
type remote struct {
	executor func(*format.Frame) format.Reply
}

func (remote) Name() string             { return "origin" }
func (remote) Enabled() error           { return nil }
func (remote) Replicas([]byte) []string { return []string{"executor"} }

func (r remote) SendOn(_ context.Context, _ string, channel uint8, message []byte) ([]byte, error) {
	var journal uint8
	if message[0] == format.JournalMessage {
		journal, message = message[1], message[2:]
	}
	if channel != journal {
		return nil, fmt.Errorf("a frame for journal %d is on channel %d", journal, channel)
	}
	f, err := format.DecodeFrame(message[1:])
	var answer format.Encoder
	answer.Reply(new(r.executor(f)))
	return answer, err
}

// While its node is paused, the executor may serve a waiter and then forget the result.
func TestBlockedRequestIsNotResentAfterALongPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, token, runs := newTestClient(), uint64(1), 0
		l.Node = remote{executor: func(f *format.Frame) format.Reply {
			r := format.Reply{Executor: "executor", Token: token, Ignored: f.Token != token}
			origin := l.At(0)
			switch {
			case r.Ignored:
			case len(f.Requests) > 0:
				runs++
				r.Results = []format.Result{f.Requests[0].Notice()}
			case token == 1: // the reply to this heartbeat waits for the paused node
				origin.Deliver(f.Session, &format.Reply{Token: token}) // the executor asks before it serves a waiter
				time.Sleep(2 * format.SessionTimeout)
				token++
			}
			return r
		}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		go l.At(0).Run(ctx)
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

// A user who sees a blocked client in INFO must be able to end its wait with CLIENT UNBLOCK.
func TestCallCountsAsBlockedOnlyOnceItsWaitCanBeEnded(t *testing.T) {
	t.Parallel()
	l := newTestClient()
	l.Node = remote{}
	c, err := l.At(0).Start(t.Context(), &Request{Program: "pop"})
	if err != nil {
		t.Fatal(err)
	}
	c.events <- c.request.Notice()
	c.events <- format.Result{}
	const notCalled = -1
	caller := &countingWaiter{client: l, atGone: notCalled, atExpired: notCalled}
	if _, err := c.Wait(t.Context(), caller); err != nil {
		t.Fatal(err)
	}
	if caller.atExpired != 0 {
		t.Errorf("%d calls counted as blocked before the caller could end the wait, want 0", caller.atExpired)
	}
	if caller.atGone != 1 {
		t.Error("the call did not count as blocked during Gone, which may wait for a slow client")
	}
}

// countingWaiter records how many calls were blocked when each of its methods was called.
type countingWaiter struct {
	client            *Client
	atGone, atExpired int64
}

func (w *countingWaiter) Gone() <-chan struct{} {
	w.atGone = w.client.Blocked()
	return nil
}

func (w *countingWaiter) Expired() <-chan struct{} {
	w.atExpired = w.client.Blocked()
	return nil
}

// A pushed result moves a call while a frame that has it again is on its way, and that frame is ignored.
func TestIgnoredFrameDoesNotCountForAMovedCall(t *testing.T) {
	t.Parallel()
	l := newTestClient()
	from, to := l.At(1), l.At(0)
	l.Node = remote{executor: func(f *format.Frame) format.Reply {
		if f.Session == to.session {
			return format.Reply{Executor: "executor"}
		}
		status, data := format.EncodeError(format.ErrSpans)
		from.Deliver(from.session, &format.Reply{Results: []format.Result{{ID: f.Requests[0].ID, Status: status, Data: data}}})
		to.exchange(t.Context(), false)
		return format.Reply{Executor: "executor", Token: 1, Ignored: true}
	}}
	c, _ := from.Start(t.Context(), &Request{Program: "write"})
	from.exchange(t.Context(), false)
	if c.origin != to {
		t.Fatalf("the call has not moved: %v", from.lastErr)
	}
	c.abandon(context.DeadlineExceeded)
	if !errors.Is(c.err, peer.ErrUnavailable) || errors.Is(c.err, peer.ErrNotSent) {
		t.Errorf("got %v, want an unknown outcome", c.err)
	}
}

// An executor on the same node may stop, and release its results, before the origin has read its reply.
func TestAnswerHoldsMemoryAfterItsExecutorHasStopped(t *testing.T) {
	t.Parallel()
	l := newTestClient()
	answer := make([]byte, 1<<20)
	lease := l.Memory.Force(len(answer))
	lease.Release()

	c, _ := l.At(0).Start(t.Context(), &Request{Program: "read"})
	l.At(0).receive(&format.Reply{Results: []format.Result{{ID: c.request.ID, Data: answer, Lease: lease}}})
	result := <-c.events
	if used := l.Memory.Stats().Used; used != len(answer) {
		t.Errorf("the answer holds %d bytes of the pool, want %d", used, len(answer))
	}
	result.Lease.Release()
	if used := l.Memory.Stats().Used; used != 0 {
		t.Errorf("%d bytes are still in use", used)
	}
}
