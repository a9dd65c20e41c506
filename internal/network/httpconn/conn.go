// Package httpconn wraps client connections to reduce net/http's overhead per request. It also tracks whether
// each client is still sending and reading, so that stalled clients can be disconnected.
package httpconn

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// Listener wraps each accepted connection in a Conn. An http.Server that uses it must set ConnContext to
// NewContext, and call Conn.Follow from ConnState.
type Listener struct {
	net.Listener
	// Admit, if not nil, is called once for a request whose headers exceed net/http's 4 KiB buffer, before the
	// rest is read. If it returns false, the request is rejected with 429. Otherwise done is called after the
	// response. ctx is canceled when the connection closes.
	Admit func(ctx context.Context, c *Conn) (done func(), ok bool)
}

// Accept implements net.Listener, and returns a *Conn.
func (l Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := newConn(conn)
	c.admit = l.Admit
	return c, nil
}

// Conn is a client connection. [Of] returns nil for a request that did not arrive through a Listener, so the
// methods that handlers call accept a nil receiver. They then do nothing, except for AddHeader.
//
// Conn relies on net/http's buffering: the first write of a response contains the whole status line, and the
// previous response has been flushed by then.
type Conn struct {
	net.Conn
	header []byte // extra header lines for the next response; used only by the serving goroutine
	space  []byte // scratch buffer for inserting those lines
	// gathered, unless it is nil, collects the writes of a response; see WriteWhole.
	gathered []byte

	// served is canceled when the connection closes or the server aborts its remaining requests. Each connection
	// has its own, because every call waits on it.
	served context.Context
	end    context.CancelCauseFunc

	reading, writing alarm
	readsStopped     atomic.Bool  // set by StopReading
	watch            atomic.Int32 // see SkipWatch
	progress

	// Only the serving goroutine uses the fields below.
	admit        func(context.Context, *Conn) (done func(), ok bool) // Listener.Admit
	done         func()                                              // returned by admit for the current request
	stage        stage
	head         []byte       // the current request's raw line and headers; empty if unknown
	requestBytes int          // bytes read since the last response
	emptied      [2]time.Time // start times of the last two reads that drained the socket, latest first
}

func newConn(c net.Conn) *Conn {
	now := time.Now()
	_, byTLS := c.(interface{ ConnectionState() tls.ConnectionState })
	made := &Conn{
		Conn:    c,
		reading: alarm{arm: c.SetReadDeadline, made: now},
		writing: alarm{arm: c.SetWriteDeadline, made: now, exact: byTLS}, // A write timeout breaks a TLS connection for good.
	}
	made.lastProgress.Store(now.UnixNano())
	return made
}

// connKey is the key of a request's *Conn in its context.
type connKey struct{}

// NewContext stores conn in the context, so that [Of] can find it. Use it as http.Server.ConnContext.
func NewContext(ctx context.Context, conn net.Conn) context.Context {
	c, ok := conn.(*Conn)
	if !ok {
		return ctx
	}
	c.served, c.end = context.WithCancelCause(ctx)
	return context.WithValue(c.served, connKey{}, c)
}

// Cancel cancels the contexts of the connection's current request, and of any later one.
func (c *Conn) Cancel(cause error) { c.end(cause) }

// Of returns a request's connection, or nil if it was not accepted by a Listener.
func Of(r *http.Request) *Conn {
	c, _ := r.Context().Value(connKey{}).(*Conn)
	return c
}

// Age returns the time from accepting the connection until now.
func (c *Conn) Age(now time.Time) time.Duration {
	if c == nil {
		return 0
	}
	return now.Sub(c.reading.made)
}

// ByTLS reports whether the connection uses TLS, in which case it cannot be written to after a write timeout.
func (c *Conn) ByTLS() bool { return c.writing.exact }

// Context returns the context for a request's operations. Unlike r.Context(), it is not canceled when the client
// stops sending. The client may have only half-closed the connection, as "nc -N" does, and it is better to finish
// a write that has started. Unbounded work such as an export should use r.Context(), because nothing else would
// stop it if the client is gone.
func Context(r *http.Request) context.Context {
	if c := Of(r); c != nil {
		return c.served
	}
	return r.Context()
}

// Arrival returns when a request's last bytes arrived. See [Conn.Arrival].
func Arrival(r *http.Request, slack time.Duration) time.Time { return Of(r).Arrival(slack) }

// Arrival returns when the last bytes reached this machine. The result may be up to slack too early, if that
// saves a system call. If the client has abandoned its request, the result is far in the past, so that the
// request times out.
func (c *Conn) Arrival(slack time.Duration) time.Time {
	return c.ArrivalUnderLoad(slack, func(socket.State) bool { return false })
}

// ArrivalUnderLoad is like Arrival. But if overload explains the delay, a client that has hung up may not have given up.
func (c *Conn) ArrivalUnderLoad(slack time.Duration, explainsDelay func(socket.State) bool) time.Time {
	now := time.Now()
	if c == nil {
		return now
	}
	if before := c.emptied[1]; now.Sub(before) < slack {
		return before // The latest data arrived after this time.
	}
	state := socket.Of(c.Conn)
	if state.GivenUp() && !explainsDelay(state) {
		return now.Add(-24 * time.Hour)
	}
	return now.Add(-state.Waited)
}

// Follow records a state change reported by net/http. Call it from http.Server.ConnState.
func (c *Conn) Follow(state http.ConnState) {
	switch state {
	case http.StateNew:
		c.stage = answered
	case http.StateActive:
		c.stage = serving
		c.used.Store(true)
		c.lastProgress.Store(0)
	case http.StateIdle:
		c.stage = answered
		c.head = c.head[:0]
		c.requestBytes = 0
		c.watch.Store(watchUndecided)
		fallthrough
	case http.StateClosed: // Leave stage unchanged, because net/http's background read may still use it.
		c.lastProgress.Store(time.Now().UnixNano())
		if c.done != nil {
			c.done()
			c.done = nil
			c.head = nil // Drop the buffer that the long headers enlarged.
		}
	}
}

// AddHeader adds raw header lines, each ending in \r\n, to the next response. This bypasses net/http, whose
// copying, sorting and validation of a GET's nine headers takes longer than the GET itself. If c is nil, the
// lines are set on w instead.
func (c *Conn) AddHeader(w http.ResponseWriter, lines []byte) {
	if c != nil {
		c.header = append(c.header, lines...)
		return
	}
	for line := range bytes.Lines(lines) {
		name, value, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\r\n")), []byte(": "))
		w.Header()[string(name)] = []string{string(value)}
	}
}

// SetDeadline sets both deadlines.
func (c *Conn) SetDeadline(t time.Time) error {
	return errors.Join(c.reading.set(t), c.writing.set(t))
}

// SetReadDeadline sets the time after which Read fails, zero for never.
func (c *Conn) SetReadDeadline(t time.Time) error {
	if c.stage == answered || c.stage == waiting {
		c.stage++
	}
	if !t.IsZero() && t.Before(c.reading.made) && c.watch.Load() == watchSkipped {
		return nil // net/http wants to interrupt its background read, but SkipWatch keeps that from blocking.
	}
	return c.reading.set(t)
}

// SetWriteDeadline sets the time after which Write fails, zero for never.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.writing.set(t) }

// CloseWrite half-closes the connection, if that is supported. net/http calls it before closing a connection
// whose client is still sending, because the client could otherwise lose the response.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// StopReading makes all later reads return io.EOF. net/http then does not wait for the rest of the request body,
// and closes the connection after the current response.
func (c *Conn) StopReading() {
	if c != nil {
		c.readsStopped.Store(true)
	}
}

// lingerTime is how long a client that may still be sending has to read its response. Data that arrives after the
// close triggers a reset, which makes the client's kernel discard unread data. net/http uses the same delay.
const lingerTime = 500 * time.Millisecond

// Close closes the connection. After StopReading, the client may still be sending, so Close half-closes at once
// and finishes in the background. It must not block, because net/http may call it with the server's lock held.
func (c *Conn) Close() error {
	if c.end != nil {
		c.end(nil)
	}
	if c.readsStopped.Load() && c.CloseWrite() == nil {
		time.AfterFunc(lingerTime, func() { _ = c.Conn.Close() }) // There is no caller to report an error to.
		return nil
	}
	return c.Conn.Close()
}

// Reset aborts the connection with a TCP reset, so that the client sees an error. The caller must still call
// Close, but only afterward, because with TLS, Close signals a clean end of the stream.
func (c *Conn) Reset() {
	if c == nil {
		return
	}
	if tcp := socket.TCP(c.Conn); tcp != nil {
		_ = errors.Join(tcp.SetLinger(0), tcp.Close()) // This fails only if it is already closed.
	}
}

// tooBusy is the response to a request that Listener.Admit rejects.
const tooBusy = "HTTP/1.1 429 Too Many Requests\r\nRetry-After: 1\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"

// The states of net/http's background read for one request.
const (
	watchUndecided = iota
	watchSkipped
	watchBegun
)

// SkipWatch says that the request's own context need not end when the client disconnects: see [Context].
// net/http's background read then returns at once, which saves a system call and three timer updates.
func (c *Conn) SkipWatch() {
	if c != nil && c.stage == serving { // not so for a pipelined request that was already buffered
		c.watch.CompareAndSwap(watchUndecided, watchSkipped)
	}
}

// Read implements net.Conn. It also tracks the client's progress, and calls Listener.Admit for long headers.
func (c *Conn) Read(p []byte) (int, error) {
	// net/http detects a disconnect with a one-byte read in the background. That read runs during the handler,
	// and can outlast it if the body was not fully read.
	if c.readsStopped.Load() { // Check this first, because stage may then be changing concurrently.
		return 0, io.EOF
	}
	if len(p) == 1 && c.stage == serving {
		if c.watch.Swap(watchBegun) == watchSkipped {
			return 0, nil
		}
		return c.receive(p)
	}
	if c.admit != nil && c.done == nil && c.stage != serving && c.requestBytes >= 4<<10 {
		var ok bool
		if c.done, ok = c.admit(c.served, c); !ok {
			_, _ = c.send([]byte(tooBusy)) // The connection closes even if this fails.
			return 0, io.EOF
		}
	}
	began := time.Now()
	c.reads.Add(1)
	n, err := c.receive(p)
	c.reads.Add(-1)
	c.keep(p[:n])
	if n > 0 && n < len(p) && !c.ByTLS() { // With TLS, a short read does not prove that the socket is drained.
		c.emptied[1] = c.emptied[0]
		c.emptied[0] = began
	}
	c.requestBytes += n
	c.moved += n
	if c.moved >= minProgressBytes {
		c.moved = 0
		c.lastProgress.Store(0)
	}
	return n, err
}

func (c *Conn) receive(p []byte) (int, error) {
	for {
		if c.readsStopped.Load() {
			return 0, io.EOF
		}
		n, err := c.Conn.Read(p)
		if err == nil || n > 0 || !c.reading.tooEarly(err) {
			return n, err
		}
	}
}

// Write sends p. If p starts a response, it inserts the lines from AddHeader after the status line.
func (c *Conn) Write(p []byte) (int, error) {
	if c.gathered != nil {
		c.gathered = append(c.gathered, p...)
		return len(p), nil
	}
	if len(c.header) == 0 || !beginsResponse(p) {
		return c.send(p)
	}
	c.lastProgress.Store(0) // Time spent waiting for the response does not count as a stall.
	line := bytes.IndexByte(p, '\n') + 1
	c.space = append(c.space[:0], p[:line]...)
	c.space = append(c.space, c.header...)
	c.space = append(c.space, p[line:]...)
	added := len(c.header)
	c.header = c.header[:0]
	n, err := c.send(c.space)
	if err != nil {
		return min(max(0, n-added), len(p)), err
	}
	return len(p), nil
}

// beginsResponse reports whether p begins with a status line that is not that
// of an interim response, such as 100 Continue.
func beginsResponse(p []byte) bool {
	const version = "HTTP/1.1 "
	return len(p) > len(version) && string(p[:len("HTTP/1.")]) == version[:len("HTTP/1.")] && p[len(version)] != '1'
}

// sendStep is the maximum size of one write, so that a client's progress is visible during a large response.
const sendStep = 64 << 10

// send writes all of p.
func (c *Conn) send(p []byte) (sent int, err error) {
	c.writes.Add(1)
	defer c.writes.Add(-1)
	for {
		step := p[sent:min(len(p), sent+sendStep)]
		n, err := c.Conn.Write(step)
		sent += n
		if n >= minProgressBytes {
			c.lastProgress.Store(0)
		}
		finished := err == nil && sent == len(p)
		failed := err != nil && !c.writing.tooEarly(err)
		if finished || failed {
			return sent, err
		}
	}
}
