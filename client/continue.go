package client

import (
	"context"
	"io"
	"net/http/httptrace"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// continueTimeout limits the wait for 100 Continue, which some proxies do not pass on.
const continueTimeout = time.Second

// holdUntilContinue returns the context and body for a request with "Expect: 100-continue". Unlike the transport's
// ExpectContinueTimeout, it also holds the body back after a rejection that leaves the connection open, as HAProxy's does.
func holdUntilContinue(ctx context.Context, body io.Reader) (context.Context, io.Reader) {
	held := &heldBody{body: body, ctx: ctx, accepted: make(chan struct{}, 1)}
	trace := &httptrace.ClientTrace{Got100Continue: func() { sleep.Wake(held.accepted) }}
	return httptrace.WithClientTrace(ctx, trace), held
}

type heldBody struct {
	body     io.Reader
	ctx      context.Context // ends with the attempt
	accepted chan struct{}
	released bool
}

// Read implements io.Reader.
func (b *heldBody) Read(p []byte) (int, error) {
	if !b.released {
		select {
		case <-b.accepted:
		case <-time.After(timelimit.Of(continueTimeout)):
		case <-b.ctx.Done():
			return 0, b.ctx.Err()
		}
		b.released = true
	}
	return b.body.Read(p)
}
