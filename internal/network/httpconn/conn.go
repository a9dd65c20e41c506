// Package httpconn is the fast path under net/http. On its connections a small request costs
// little more than its work. Each connection knows whether its client still sends and reads.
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

// Listener makes a Conn of each connection that it accepts. The http.Server that it is
// for has NewContext for its ConnContext, and calls Conn.Follow in its ConnState.
type Listener struct {
	net.Listener
	// Admit is asked once for a request whose headers are long, before more of them is
	// read than net/http has a buffer for. It returns what is to be called when the
	// request was answered; false refuses it with 429. ctx ends with the connection. nil
	// admits all.
	Admit func(ctx context.Context, c *Conn) (done func(), ok bool)
}

// Accept waits for the next connection.
func (l Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := newConn(conn)
	c.admit = l.Admit
	return c, nil
}

// Conn is a client's connection. Of a request that came by none, it is nil: then its
// methods that httpapi calls do nothing, but for AddHeader.
//
// It relies on what net/http does on purpose: it buffers a response, so that
// the write that begins it holds its whole status line, and has flushed the
// one before by then.
type Conn struct {
	net.Conn
	header []byte // lines for the next response; for the goroutine that serves
	space  []byte // for a write with them

	// served ends when the connection is closed, or the server gives up what it has
	// not answered. It is the connection's own, for all calls wait in it.
	served context.Context
	end    context.CancelFunc

	reading, writing alarm
	deaf             atomic.Bool  // nothing more is read
	watch            atomic.Int32 // see SkipWatch
	progress

	// What follows is for the goroutine that serves.
	admit   func(context.Context, *Conn) (done func(), ok bool) // Listener.Admit
	done    func()                                              // what that has returned for this request
	stage   stage
	head    []byte       // of the request that comes or is served; empty where it is not known
	asked   int          // bytes that were read since the last one was answered
	emptied [2]time.Time // when the last two reads began that took all that had come, the latest first
}

func newConn(c net.Conn) *Conn {
	now := time.Now()
	_, byTLS := c.(interface{ ConnectionState() tls.ConnectionState })
	made := &Conn{
		Conn:    c,
		reading: alarm{arm: c.SetReadDeadline, made: now},
		writing: alarm{arm: c.SetWriteDeadline, made: now, exact: byTLS}, // after a timeout, TLS writes nothing more
	}
	made.still.Store(now.UnixNano())
	return made
}

// connKey is the key of a request's *Conn in its context.
type connKey struct{}

// NewContext is for http.Server.ConnContext.
func NewContext(ctx context.Context, conn net.Conn) context.Context {
	c, ok := conn.(*Conn)
	if !ok {
		return ctx
	}
	c.served, c.end = context.WithCancel(ctx)
	return context.WithValue(ctx, connKey{}, c)
}

// Of returns the connection that a request came by, nil where no Listener accepted it.
func Of(r *http.Request) *Conn {
	c, _ := r.Context().Value(connKey{}).(*Conn)
	return c
}

// Age returns how old the connection is at a time.
func (c *Conn) Age(now time.Time) time.Duration {
	if c == nil {
		return 0
	}
	return now.Sub(c.reading.made)
}

// ByTLS reports whether a Write that has timed out was the last one.
func (c *Conn) ByTLS() bool { return c.writing.exact }

// Context returns a context for what a request began: unlike the request's own, it
// does not end when the client has nothing more to send. That may be all that the
// client says by it, as nc -N does, and a write that is half done is better ended.
// What takes any number of pages keeps to the request's context: nothing else would
// end it for a client that is gone.
func Context(r *http.Request) context.Context {
	if c := Of(r); c != nil {
		return c.served
	}
	return r.Context()
}

// Arrival is [Conn.Arrival] of the connection that a request came by.
func Arrival(r *http.Request, slack time.Duration) time.Time { return Of(r).Arrival(slack) }

// Arrival returns when the last bytes came, or up to slack before, which may spare a system call;
// a time long ago where the client has given up what it asked for.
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
		return before // what was read last had not come by then
	}
	state := socket.Of(c.Conn)
	if state.GivenUp() && !explainsDelay(state) {
		return now.Add(-24 * time.Hour)
	}
	return now.Add(-state.Waited)
}

// Follow takes in that net/http has gone on: a request was read, or answered.
func (c *Conn) Follow(state http.ConnState) {
	switch state {
	case http.StateNew:
		c.stage = answered
	case http.StateActive:
		c.stage = serving
		c.used.Store(true)
		c.still.Store(0)
	case http.StateIdle:
		c.stage, c.head, c.asked = answered, c.head[:0], 0
		c.watch.Store(watchUndecided)
		fallthrough
	case http.StateClosed: // the stage stays: net/http's read in the background may not have ended
		c.still.Store(time.Now().UnixNano())
		if c.done != nil {
			c.done()
			c.done, c.head = nil, nil // which is long
		}
	}
}

// AddHeader adds lines, each of which ends with \r\n, to the header of the response that is
// written next. net/http copies, sorts and checks each header of its own, which for the nine
// of a GET takes longer than the GET. w is that response, for where c is nil.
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
		return nil // it is meant to interrupt the background read, which will not wait
	}
	return c.reading.set(t)
}

// SetWriteDeadline sets the time after which Write fails, zero for never.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.writing.set(t) }

// CloseWrite ends the sending half, where there are halves: net/http does so
// before it closes a connection whose client is still sending, which would
// otherwise lose the answer.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// StopReading makes Read find the end from now on. So the connection is closed
// after the response under way, and net/http, which looks for the end of a
// request's body after its handler, does not wait for it.
func (c *Conn) StopReading() {
	if c != nil {
		c.deaf.Store(true)
	}
}

// lingering is how long a client that may still be sending has to read its
// answer: what comes once the connection is closed makes its kernel drop what
// it did not read yet. It is net/http's time for the same.
const lingering = 500 * time.Millisecond

// Close ends the connection; where the client may still be sending, the sending
// half at once and the other one later. It does not wait: net/http calls it
// under the lock of the whole server too.
func (c *Conn) Close() error {
	if c.end != nil {
		c.end()
	}
	if c.deaf.Load() && c.CloseWrite() == nil {
		time.AfterFunc(lingering, func() { _ = c.Conn.Close() }) // nobody is left to tell
		return nil
	}
	return c.Conn.Close()
}

// Reset breaks the connection, and the client sees that. Close is still to be called: by TLS,
// it would tell the client that this is the end.
func (c *Conn) Reset() {
	if c == nil {
		return
	}
	if tcp := socket.TCP(c.Conn); tcp != nil {
		_ = errors.Join(tcp.SetLinger(0), tcp.Close()) // fails only where it is closed already
	}
}

// tooBusy is answered to headers that are not admitted.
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

// Read reads what has come.
func (c *Conn) Read(p []byte) (int, error) {
	// net/http looks in the background whether the client is still there: while it is served, and
	// also later if the body was not read to its end.
	if c.deaf.Load() { // the stage may be changing
		return 0, io.EOF
	}
	if len(p) == 1 && c.stage == serving {
		if c.watch.Swap(watchBegun) == watchSkipped {
			return 0, nil
		}
		return c.receive(p)
	}
	if c.admit != nil && c.done == nil && c.stage != serving && c.asked >= 4<<10 {
		var ok bool
		if c.done, ok = c.admit(c.served, c); !ok {
			_, _ = c.send([]byte(tooBusy)) // the connection ends either way
			return 0, io.EOF
		}
	}
	began := time.Now()
	c.reads.Add(1)
	n, err := c.receive(p)
	c.reads.Add(-1)
	c.keep(p[:n])
	if n > 0 && n < len(p) && !c.ByTLS() { // which may have more
		c.emptied[0], c.emptied[1] = began, c.emptied[0]
	}
	c.asked += n
	if c.moved += n; c.moved >= moveBytes {
		c.moved = 0
		c.still.Store(0)
	}
	return n, err
}

func (c *Conn) receive(p []byte) (int, error) {
	for {
		if c.deaf.Load() {
			return 0, io.EOF
		}
		n, err := c.Conn.Read(p)
		if err == nil || n > 0 || !c.reading.tooEarly(err) {
			return n, err
		}
	}
}

// Write sends p, with the lines that wait after its status line.
func (c *Conn) Write(p []byte) (int, error) {
	if len(c.header) == 0 || !beginsResponse(p) {
		return c.send(p)
	}
	c.still.Store(0) // the client had nothing to read before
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

// sendStep is how much is sent at once, so that it is seen whether the client reads.
const sendStep = 64 << 10

// send writes all of p.
func (c *Conn) send(p []byte) (sent int, err error) {
	c.writes.Add(1)
	defer c.writes.Add(-1)
	for {
		step := p[sent:min(len(p), sent+sendStep)]
		n, err := c.Conn.Write(step)
		sent += n
		if n >= moveBytes {
			c.still.Store(0)
		}
		if err == nil && sent == len(p) || err != nil && !c.writing.tooEarly(err) {
			return sent, err
		}
	}
}
