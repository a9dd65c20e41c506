package origin

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
)

// pausable is the Node of an origin that is driven by a test, with an executor at which all requests block.
type pausable struct {
	remote
	origin *Origin
	token  uint64 // of the executor's session
	down   bool
	sent   int // requests that the executor has accepted
}

func (p *pausable) SendOn(ctx context.Context, to string, channel uint8, message []byte) ([]byte, error) {
	if p.down {
		return nil, peer.ErrUnavailable
	}
	return p.remote.SendOn(ctx, to, channel, message)
}

func (p *pausable) answer(f *format.Frame) format.Reply {
	r := format.Reply{Executor: "executor", Token: p.token, Ignored: f.Token != p.token}
	for i := 0; i < len(f.Requests) && !r.Ignored; i++ {
		p.sent++
		r.Results = append(r.Results, f.Requests[i].Notice())
	}
	return r
}

// run sends heartbeats for a time.
func (p *pausable) run(ctx context.Context, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(format.Heartbeat) {
		p.origin.exchange(ctx, true)
	}
}

func TestBlockedRequestAfterAPause(t *testing.T) {
	t.Parallel()
	nothing := func(context.Context, *pausable) {}
	loseHeartbeat := func(ctx context.Context, p *pausable) {
		p.down = true
		p.origin.exchange(ctx, true)
		p.down = false
	}
	answerProbe := func(_ context.Context, p *pausable) {
		p.origin.Deliver(p.origin.session, &format.Reply{Token: p.token})
	}
	dropSession := func(_ context.Context, p *pausable) { p.token++ }
	failFor := func(d time.Duration) func(context.Context, *pausable) {
		return func(ctx context.Context, p *pausable) {
			p.down = true
			p.run(ctx, d)
			p.down = false
		}
	}
	for name, test := range map[string]struct {
		before, after func(context.Context, *pausable)
		survives      bool
	}{
		"idle, session dropped":                {nothing, dropSession, true},
		"idle, connections broken":             {nothing, failFor(5 * time.Second), true},
		"idle, executor stays unreachable":     {nothing, failFor(format.SessionTimeout), false},
		"heartbeat lost, session kept":         {loseHeartbeat, nothing, true},
		"heartbeat lost, connections broken":   {loseHeartbeat, failFor(time.Second), true},
		"heartbeat lost, session dropped":      {loseHeartbeat, dropSession, false},
		"probe answered, session kept":         {answerProbe, failFor(time.Second), true},
		"probe answered, session dropped":      {answerProbe, dropSession, false},
		"probe answered, executor unreachable": {answerProbe, failFor(5 * time.Second), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx, l := t.Context(), newTestClient()
				p := &pausable{origin: l.At(0), token: 1}
				p.executor = p.answer
				l.Node = p
				c, _ := p.origin.Start(ctx, &Request{Program: "pop", Waiter: patient{}})
				p.run(ctx, time.Second)
				test.before(ctx, p)
				time.Sleep(70 * time.Second)
				p.sent = 0
				test.after(ctx, p)
				p.run(ctx, time.Second)
				unknown := errors.Is(c.err, peer.ErrUnavailable) && !errors.Is(c.err, peer.ErrNotSent)
				if test.survives && (c.err != nil || p.sent != 1) || !test.survives && (!unknown || p.sent != 0) {
					t.Errorf("it was sent %d more times, and its error is %v", p.sent, c.err)
				}
			})
		})
	}
}
