package peer

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/suspend"
)

func TestPauseOfTheCallerDoesNotMakeAPeerOverdue(t *testing.T) {
	t.Parallel()
	const limit, paused = 300 * time.Millisecond, 1200 * time.Millisecond
	for name, send := range map[string]func(*Client, context.Context, *Call) error{
		"Do":                (*Client).Do,
		"DoWhileResponsive": (*Client).DoWhileResponsive,
	} {
		for replyAfter, want := range map[time.Duration]error{
			paused + limit/2: nil,
			paused + 2*limit: timelimit.ErrOverdue,
		} {
			synctest.Test(t, func(t *testing.T) {
				p := newPipes()
				t.Cleanup(serveOn(t, p, ServerConfig{}, &fakeNode{serve: func(context.Context, *Call) { time.Sleep(replyAfter) }}, nil))
				c := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				ctx = suspend.After(timelimit.WithPatience(ctx, limit), probeEvery, paused)
				call := &Call{Lane: ReplicaReads, Ops: []kv.Op{{Verb: kv.Get}}, Results: make([]kv.Result, 1)}
				if err := send(c, ctx, call); !errors.Is(err, want) {
					t.Errorf("%s with a reply after %v: got %v, want %v", name, replyAfter, err, want)
				}
			})
		}
	}
}
