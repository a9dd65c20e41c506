package redisapi

import (
	"bytes"
	"context"
	"errors"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/resp"
)

// conn is a client's connection, served by one goroutine.
type conn struct {
	*httpconn.Conn
	s       *Server
	ctx     context.Context // of all requests to the node
	in      resp.Reader
	out     resp.Writer
	planner *command.Planner

	batch    batch
	fetch    fetch
	exchange exchange
	overflow overflow
	timing   timing
	usage

	tx        *transaction // nil outside of MULTI
	replaying bool         // EXEC is running its commands, which must not block
	watches   map[string]watched
	pin       pin
	sub       *subscriber // nil before the first subscription

	repliesOff, skipReply bool        // set by CLIENT REPLY
	quit                  atomic.Bool // start no more commands

	mu      sync.Mutex // guards what follows; the serving goroutine reads without it
	about   about
	token   string
	waiting *waiter     // set while a command is blocked
	grant   *auth.Grant // nil before authentication
}

// about is what CLIENT LIST shows of a connection.
type about struct {
	id                 int64
	name, lib, version string
	last               string // command
	since, active      time.Time
	db                 namespace.ID
	resp3              bool
	subscriptions      [kinds]int
}

func (s *Server) newConn(ctx context.Context, from *httpconn.Conn) *conn {
	c := &conn{Conn: from, s: s, ctx: ctx, in: resp.NewReader(s.limits, small)}
	c.room.Conn, c.out.Send = from, c.send
	c.planner = command.NewPlanner(s.cfg.Now, c.reserve)
	c.admit("")
	now := time.Now()
	c.about = about{id: s.lastID.Add(1), since: now, active: now}
	return c
}

// finish closes the connection once everything read from it is answered.
func (c *conn) finish() {
	c.StopReading()
	_ = c.Conn.Conn.SetReadDeadline(time.Now()) // wakes the reader; fails only if already closed
}

// serve runs commands until the input ends. It continues if replies cannot be sent, because a
// client may close its connection right after sending.
func (c *conn) serve() {
	defer c.cleanUp()
	for !c.quit.Load() && c.ctx.Err() == nil {
		c.rejectDiscarded()
		args, err := c.in.Next()
		switch {
		case len(args) > 0 || errors.Is(err, resp.ErrTooLarge):
			c.exchange.commands++
			c.receive(args, err)
		case err != nil:
			c.closeWith(err)
		case c.catchUp() && c.fill() != nil:
			return
		}
	}
	c.runBatch()
	c.out.Flush()
}

func (c *conn) cleanUp() {
	c.clearWatches()
	if p := recover(); p != nil {
		c.logPanic(p)
	}
	_ = c.Close()
	if c.sub != nil {
		c.sub.end()
	}
	_ = c.hold(0) // releasing cannot fail
}

// closeWith sends a last error and stops serving.
func (c *conn) closeWith(err error) {
	c.reject(err)
	c.runBatch()
	c.out.Flush()
	c.StopReading()
	c.quit.Store(true)
}

// receive handles one request, or the error that it was skipped with.
func (c *conn) receive(args [][]byte, err error) {
	if c.overflow.active {
		c.overflow.discarded++
		return
	}
	var r *row
	if err == nil {
		r, err = c.s.commands.Find(args)
	}
	if err == nil && r.data != nil && !c.in.Unauthenticated {
		err = r.data.Admit(c.s.node, args)
	}
	switch {
	case c.tx != nil && (err != nil || r.flags&notQueued == 0):
		c.queue(r, args, err)
	case err == nil:
		c.dispatch(r, args)
	case len(args) > 0 && isBrowser(args[0]):
		c.quit.Store(true)
	default:
		c.reject(err)
	}
}

// dispatch runs a command, or adds it to the batch.
func (c *conn) dispatch(r *row, args [][]byte) {
	switch {
	case c.in.Unauthenticated && r.flags&noAuth == 0:
		c.reject(errNoAuth)
	case r.flags&whileSubscribed == 0 && c.listens():
		c.reject(errListens(r.Name))
	case r.run == nil, r.data != nil && !c.needsExecutor(r.data, args):
		c.enqueue(r, args)
	default:
		c.barrier()
		c.beginReply()
		c.runAlone(r, args)
	}
}

// runAlone runs a command that cannot be batched.
func (c *conn) runAlone(r *row, args [][]byte) {
	began := c.begin(r.Name)
	err := c.weigh(args)
	if err == nil {
		before := c.exchange.sent + c.out.Buffered()
		err = c.guard(func() error { return r.run(c, args) })
		if errors.Is(err, errInternal) && c.exchange.sent+c.out.Buffered() != before {
			c.quit.Store(true) // half a reply cannot be taken back
		}
	}
	c.rest()
	if err != nil {
		c.fail(err)
		if c.tx != nil {
			c.abort(errExecAbort) // such as MULTI inside MULTI
		}
	}
	took := c.end(began)
	c.s.count(r, took, err)
	c.logIfSlow(r, args, took)
	c.out.FlushIfFull()
}

// beginReply applies CLIENT REPLY to the next reply.
func (c *conn) beginReply() { c.out.Mute, c.skipReply = c.repliesOff || c.skipReply, false }

// errInternal is not a resp.Error, so a write that fails with it has an unknown outcome.
var errInternal = errors.New("ERR internal error; see the node's log")

// guard turns a panic in f into errInternal, so that it fails only the current request.
func (c *conn) guard(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			c.logPanic(p)
			err = errInternal
		}
	}()
	return f()
}

func (c *conn) logPanic(p any) {
	c.s.logger.Error("command panicked", "client", c.RemoteAddr(), "panic", p, "stack", string(debug.Stack()))
}

// isBrowser reports whether a line starts like HTTP or TLS. A web page must not be able to smuggle
// commands in a request body or a TLS session ticket.
func isBrowser(first []byte) bool {
	const handshake = "\x16" // the first byte of TLS
	return bytes.EqualFold(first, []byte("POST")) || bytes.EqualFold(first, []byte("Host:")) || bytes.HasPrefix(first, []byte(handshake))
}
