package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	// stallTimeout is how long an S3 operation may go without sending or receiving data.
	stallTimeout = 20 * time.Second
	// operationTimeout stops an operation that trickles. A data file has about 8 MiB at most,
	// plus one value.
	operationTimeout = 15 * time.Minute
)

var errStalled = errors.New("the request timed out")

// progressKey is the context key of the func() that progressTransport calls when data moves.
type progressKey struct{}

// withStallTimeout runs op and cancels it if its HTTP requests, which must use progressTransport,
// transfer nothing for the given time. Unlike a fixed deadline, this tolerates slow links.
func withStallTimeout(ctx context.Context, limit time.Duration, op func(context.Context) error) error {
	ctx, stop := context.WithTimeoutCause(ctx, operationTimeout, errStalled)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(limit, func() { cancel(fmt.Errorf("%w: no data for %s", errStalled, limit)) })
	defer timer.Stop()
	err := op(context.WithValue(ctx, progressKey{}, func() { timer.Reset(limit) }))
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// progressTransport reports the progress of request and response bodies to withStallTimeout.
type progressTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t progressTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	progress, ok := r.Context().Value(progressKey{}).(func())
	if !ok {
		return t.next.RoundTrip(r)
	}
	if r.Body != nil && r.Body != http.NoBody {
		r = r.Clone(r.Context())
		r.Body = progressBody{r.Body, progress}
	}
	resp, err := t.next.RoundTrip(r)
	if err == nil {
		resp.Body = progressBody{resp.Body, progress}
	}
	return resp, err
}

type progressBody struct {
	io.ReadCloser
	progress func()
}

func (b progressBody) Read(p []byte) (int, error) {
	b.progress()
	return b.ReadCloser.Read(p)
}
