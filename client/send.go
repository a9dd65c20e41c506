package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
)

// maxDrain is the maximum number of unread response bytes that are discarded to keep a connection reusable.
const maxDrain = 64 << 10

// request describes an API call, which may take several attempts.
type request struct {
	method string
	path   string // escaped
	query  string // escaped
	header http.Header
	body   []byte
	// upload, if set, is streamed instead of body. The request is not retried once that has been read.
	upload *upload
	// write is true if the request may modify data or the cluster.
	write bool
	// conditional is true if the result depends on the key's current value, so that a retry could see the effect
	// of an earlier attempt.
	conditional bool
	// renewal is true if the request only sets a key's expiry.
	renewal bool
	// stream is true if the response is consumed as it arrives, without a timeout.
	stream bool
	// anonymous omits the token.
	anonymous bool
	// oneNode is true if the request acts on the node that gets it, so it must not move to another address of a name.
	oneNode bool
	// failover applies to the current attempt.
	failover failover
	// wasUnclear is true if an earlier attempt may have been applied.
	wasUnclear bool

	key     string            // the only key that the request is about, or ""
	first   *endpoint         // where the first attempt goes; nil for the next in turn
	inspect func(http.Header) // if not nil, sees the response headers whatever the status
}

// failure describes a failed attempt, and whether it can be retried.
type failure struct {
	err      error
	again    bool          // A retry may succeed. Client.repeatable decides whether it is safe.
	unclear  bool          // The request may have been applied.
	rejected bool          // The error is from a response's status.
	tooBrief bool          // The node has answered that a brief attempt ran out of time, which is no reason to avoid it.
	after    time.Duration // The delay from the Retry-After header.
	repeatAt time.Time     // No node may get the next attempt before this time.
}

// send sends r, retrying on other nodes while that is safe. It passes a response with status 2xx or 304 to use,
// and succeeds if use does.
func (c *Client) send(ctx context.Context, r *request, use func(*http.Response) error) error {
	if c.router != nil && r.key != "" {
		return c.router.send(ctx, r, use)
	}
	return c.sendTo(ctx, c.nodes, r, use)
}

// sendTo sends r to the given nodes in turn, until an attempt succeeds or may not be retried.
func (c *Client) sendTo(ctx context.Context, nodes []*endpoint, r *request, use func(*http.Response) error) error {
	if err := ctx.Err(); err != nil {
		return err // Nothing was sent, so this is never ErrUnclear.
	}
	start := slices.Index(nodes, r.first)
	if start < 0 {
		start = int(c.next.Add(1)-1) % len(nodes)
	}
	r.failover.nodes = nodes
	var failed failures
	var repeatAt time.Time
	for attempt := range c.tries {
		if time.Now().Before(repeatAt) && !sleep.BeforeRetry(ctx, time.Until(repeatAt)) {
			break
		}
		n, wait := c.pick(nodes, start, attempt, time.Now())
		if wait > 0 && !sleep.BeforeRetry(ctx, wait) {
			break
		}
		r.failover.movable = c.mayMove(attempt)
		last := c.try(ctx, n, r, use)
		if last == nil {
			return nil
		}
		if r.renewal && errors.Is(last.err, ErrNotFound) {
			return last.err // The key is gone, whatever an earlier attempt has done.
		}
		failed.add(last)
		if !last.again || ctx.Err() != nil {
			break
		}
		if !last.tooBrief {
			n.recordFailure(time.Now(), last)
		}
		if !c.repeatable(r, last) {
			break
		}
		r.wasUnclear = r.wasUnclear || last.unclear
		repeatAt = last.repeatAt
	}
	return failed.err(ctx, r.write)
}

// mayMove reports whether enough attempts remain to try another node, and to come back if that one fails.
func (c *Client) mayMove(attempt int) bool { return attempt+2 < c.tries }

// try makes one attempt to send r to n. It returns nil on success.
func (c *Client) try(ctx context.Context, n *endpoint, r *request, use func(*http.Response) error) (failed *failure) {
	if f := c.checkFirstContact(ctx, n, r); f != nil {
		return f
	}
	whole := ctx
	ctx, cancel := c.attemptContext(ctx, r)
	defer cancel()
	brief := c.isBrief(r)
	dog := &watchdog{prober: c.prober, node: n, plan: r.failover, write: r.write, brief: brief, cancel: cancel}
	if r.write || c.mayQueue {
		ctx = dog.delivery.trace(ctx, c.customHTTP)
	}
	sender, ctx, address := c.senderFor(ctx, n, r)
	defer func() {
		if failed.isUnavailable() {
			address.Avoid() // The name's other nodes may have a majority.
		}
	}()
	// broken converts a dial or connection error to a failure.
	broken := func(err error) *failure {
		state := dog.stop()
		if state == awaitingResponse && (ctx.Err() != nil || os.IsTimeout(err)) {
			c.prober.suspect(n)
		}
		switch {
		case state == abandoned, errors.Is(context.Cause(ctx), ErrTimeout): // A stream has gone silent.
			address.Avoid()
		case os.IsTimeout(err), errors.Is(ctx.Err(), context.DeadlineExceeded):
			address.TimedOut()
		}
		if state == abandoned {
			err = errAbandoned
		} else if whole.Err() == nil && ctx.Err() != nil {
			err = fmt.Errorf("no answer within %s: %w", c.timeout, ctx.Err())
		}
		return &failure{err: fmt.Errorf("%s: %w", n, err), again: true, unclear: r.write}
	}
	req, err := c.inDatabase(r).build(ctx, n)
	if err != nil {
		return &failure{err: err}
	}
	if c.token != "" && !r.anonymous {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	var limit time.Duration
	if r.write && !r.stream {
		limit = nodeLimit(ctx, brief)
	}
	if limit > 0 {
		req.Header.Set(headerTimeout, limit.String())
	}
	defer func() {
		mayApplyLate := failed != nil && failed.unclear
		if mayApplyLate && brief {
			failed.repeatAt = dog.delivery.sentAt().Add(limit * 10 / 9) // The rest is for the way to the node.
		}
	}()
	dog.start(ctx)
	defer dog.stop()
	resp, err := sender.Do(req)
	if err != nil {
		var wrapped *url.Error // Unwrap it, because it repeats the method and the whole URL.
		if errors.As(err, &wrapped) {
			err = wrapped.Err
		}
		f := broken(err)
		f.unclear = r.write && !dog.delivery.withdraw() && !beforeSending(err)
		return f
	}
	defer func() {
		r.drain(resp.Body)
		_ = resp.Body.Close()
	}()
	resp.Body = dog.responded(resp.Body)
	address.Answered()
	if r.inspect != nil {
		r.inspect(resp.Header)
	}
	if resp.StatusCode >= 300 && resp.StatusCode != http.StatusNotModified {
		f := responseFailure(resp)
		switch resp.StatusCode {
		case http.StatusBadGateway: // The node behind a proxy is down.
			f.again = !r.write || brief
		case http.StatusGatewayTimeout:
			f.again = brief
			f.tooBrief = brief && f.detail() == nodeResponse
		}
		return f
	}
	switch err := use(resp); {
	case isDenial(err): // The node has ended a stream, and has said why.
		return &failure{err: err}
	case errors.As(err, new(refusal)):
		return &failure{err: err, again: true, rejected: true}
	case err != nil:
		f := broken(err)
		f.again = !r.stream // A stream cannot be retried after part of it was consumed.
		return f
	}
	return nil
}

// refusal is a failure that a node has reported in a response with status 200, and that has changed nothing.
type refusal struct{ problem *Problem }

func (r refusal) Error() string { return r.problem.Error() }

func (r refusal) Unwrap() error { return r.problem }

// senderFor returns the HTTP client and context for an attempt. The last result is nil unless it may move between the
// addresses of a name.
func (c *Client) senderFor(ctx context.Context, n *endpoint, r *request) (*http.Client, context.Context, *nodehttp.Attempt) {
	switch {
	case c.names == nil || n.name == "":
		return c.http, ctx, nil
	case r.oneNode:
		return c.plainHTTP, ctx, nil
	}
	ctx, attempt := c.names.Trace(ctx, n.name)
	return c.http, ctx, attempt
}

// attemptContext applies [Options.Timeout] to an attempt of r.
func (c *Client) attemptContext(ctx context.Context, r *request) (context.Context, context.CancelFunc) {
	if c.timeout == 0 || r.stream {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, c.timeout)
}

// build creates the HTTP request that sends r to n.
func (r *request) build(ctx context.Context, n *endpoint) (*http.Request, error) {
	path, err := url.PathUnescape(n.base + r.path)
	if err != nil {
		return nil, fmt.Errorf("path %q: %w", r.path, err)
	}
	var body io.Reader
	switch {
	case r.upload != nil && r.header.Get("Expect") != "":
		ctx, body = holdUntilContinue(ctx, r.upload.body())
	case r.upload != nil:
		body = r.upload.body()
	case r.body != nil:
		body = bytes.NewReader(r.body)
	}
	req, err := http.NewRequestWithContext(ctx, r.method, n.String(), body)
	if err != nil {
		return nil, fmt.Errorf("make request: %w", err)
	}
	// net/http sends RawPath verbatim if it is a valid encoding of Path, and does not normalize either.
	req.URL.Path = path
	req.URL.RawPath = n.base + r.path
	req.URL.RawQuery = r.query
	for name, values := range r.header {
		for _, value := range values {
			if !httpguts.ValidHeaderFieldValue(value) { // net/http's own error would look like a connection failure.
				return nil, fmt.Errorf("%w: %s %q is not a valid header value", ErrBadRequest, name, value)
			}
		}
		req.Header[name] = slices.Clone(values)
	}
	return req, nil
}

// drain discards the rest of a response that is not a stream, so that its connection can be reused.
func (r *request) drain(body io.Reader) {
	if !r.stream {
		// An error only means that the connection is not used again.
		_, _ = io.CopyN(io.Discard, body, maxDrain)
	}
}

// beforeSending reports whether err certainly happened before any byte of the
// request was sent.
func beforeSending(err error) bool {
	var op *net.OpError
	var cert *tls.CertificateVerificationError
	isDial := errors.As(err, &op) && op.Op == "dial"
	return isDial || errors.As(err, &cert)
}

// responseFailure converts an error response to a failure.
func responseFailure(resp *http.Response) *failure {
	p := readProblem(resp)
	f := &failure{err: p, rejected: true, unclear: p.Applied != ""}
	f.again = resp.StatusCode == http.StatusTooManyRequests ||
		resp.StatusCode == http.StatusServiceUnavailable
	// The outcome is unknown after an internal error, or after a 5xx response from a proxy.
	if resp.StatusCode >= 500 && (p.Type == "" || errors.Is(p, ErrInternal)) {
		f.unclear = true
	}
	if f.again {
		f.after = retryAfter(resp.Header.Get("Retry-After"), time.Now())
	}
	return f
}
