package client

import (
	"context"
	"math"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// mayQueue reports whether requests can wait for each other's connections. A transport of an unknown type may wrap one
// that has a limit.
func mayQueue(c *http.Client) bool {
	transport := c.Transport
	if transport == nil {
		transport = http.DefaultTransport
	}
	standard, isStandard := transport.(*http.Transport)
	return !isStandard || standard.MaxConnsPerHost > 0
}

// poolWait records until when a request has waited for its turn in the transport's connection pool. The zero value
// has not waited. It is safe for concurrent use.
type poolWait struct {
	until atomic.Int64 // in Unix nanoseconds, or stillWaiting
}

const stillWaiting = math.MaxInt64

// trace returns the context for the request. The wait ends when the transport has a connection, or begins to make one.
func (w *poolWait) trace(ctx context.Context) context.Context {
	end := func() { w.until.CompareAndSwap(stillWaiting, time.Now().UnixNano()) }
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn:           func(string) { w.until.Store(stillWaiting) },
		DNSStart:          func(httptrace.DNSStartInfo) { end() },
		ConnectStart:      func(_, _ string) { end() },
		TLSHandshakeStart: end,
		GotConn:           func(httptrace.GotConnInfo) { end() },
	})
}

// lastedUntil reports whether the request was still waiting at t.
func (w *poolWait) lastedUntil(t time.Time) bool { return w.until.Load() > t.UnixNano() }
