package peer

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/kv"
)

// The context of a client's request has no timer until somebody waits for it.
func TestCallEndsExactlyWithItsRequest(t *testing.T) {
	t.Parallel()
	const never = time.Minute
	methods := map[string]func(*Client, context.Context, *Call) error{
		"Do":                (*Client).Do,
		"DoWhileResponsive": (*Client).DoWhileResponsive,
	}
	for method, send := range methods {
		for name, request := range map[string]struct{ timeout, cancelAfter time.Duration }{
			"deadline before the first probe": {probeEvery / 2, never},
			"deadline between two probes":     {probeEvery * 5 / 2, never},
			"cancellation":                    {never, probeEvery / 2},
		} {
			t.Run(method+"/"+name, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					pipes := newPipes()
					stuck := &fakeNode{serve: func(context.Context, *Call) { <-t.Context().Done() }}
					t.Cleanup(serveOn(t, pipes, ServerConfig{}, stuck, nil))
					client := dialled(t, ClientConfig{Dial: pipes.dial}, "server:1")

					began := time.Now()
					connection, cancel := context.WithCancel(t.Context())
					time.AfterFunc(request.cancelAfter, cancel)
					ctx := httpconn.NewTimeout(connection, began, request.timeout)
					defer ctx.End()

					call := &Call{Lane: Reads, Ops: []kv.Op{{Verb: kv.Get}}, Results: make([]kv.Result, 1)}
					err := send(client, ctx, call)
					if want := min(request.timeout, request.cancelAfter); err == nil || time.Since(began) != want {
						t.Errorf("got %v after %v, want an error after %v", err, time.Since(began), want)
					}
				})
			})
		}
	}
}
