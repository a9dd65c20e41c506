package redisapi

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/keyscan"
)

// conn is a client's connection, served by one goroutine.
type conn struct {
	*httpconn.Conn
	s       *Server
	port    port
	ctx     context.Context
	in      resp.Reader
	out     resp.Writer
	session *service.Session

	batch    batch
	exchange exchange
	backlog  backlog
	timing   timing
	usage

	// These serve Redis Cluster clients.
	router slotRouter
	shard  shardView

	tx        transaction
	subs      subscriptions
	tracking  keyTracking
	discovery sentinelState
	scanned   keyscan.Place // It is the end of the last page of SCAN.

	repliesOff, skipReply bool         // set by CLIENT REPLY
	quit                  atomic.Bool  // start no more commands
	evicted               atomic.Bool  // it is closing because of the connection limit
	idleSince             atomic.Int64 // in Unix nanoseconds; 0 until it waits for the next command

	mu      sync.Mutex // guards what follows; the serving goroutine reads without it
	about   about
	token   string
	waiting *waiter     // set while a command is blocked
	grant   *auth.Grant // nil before authentication
	// wider replaces grant before the next command, if the token has gained permissions. It changes only while mu is held.
	wider atomic.Pointer[auth.Grant]
}

// about is what CLIENT LIST shows of a connection.
type about struct {
	id                 int64
	name, lib, version string
	last               string // command
	since, active      time.Time
	db                 namespace.ID
	resp3, tracking    bool
	subscriptions      [kinds]int
}

// detachedConn returns a connection that has no socket and no session yet.
func (s *Server) detachedConn(ctx context.Context) *conn {
	c := &conn{s: s, ctx: ctx}
	c.backlog.c = c
	c.router.c = c
	c.shard.c = c
	c.tx.c = c
	c.subs.c = c
	c.tracking.c = c
	return c
}

func (s *Server) newConn(ctx context.Context, from *httpconn.Conn) *conn {
	c := s.detachedConn(ctx)
	c.Conn = from
	c.in = resp.NewReader(s.limits, small)
	c.room.Conn = from
	c.out.Send = c.send
	c.session = s.service.Open(ctx, &c.room, nil)
	c.session.AfterCall = c.afterCall
	c.session.Admission.RepliesOff = c.wantsNoReply
	c.admit("")
	now := time.Now()
	c.about = about{id: s.idBase + s.lastID.Add(1), since: now, active: now}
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
	c.s.service.AwaitStartup(c.ctx)
	for !c.quit.Load() && !c.session.Admission.Dropped() && c.ctx.Err() == nil {
		c.backlog.rejectDiscarded()
		args, err := c.in.Next()
		switch {
		case len(args) > 0 || resp.Skipped(err):
			c.idleSince.Store(0)
			c.adoptWiderGrant()
			c.receive(c.parse(args, err))
		case err != nil:
			c.closeWith(err)
		case c.catchUp():
			if err := c.fill(); err != nil {
				return
			}
		}
	}
	c.runBatch()
	c.out.Flush()
}

func (c *conn) cleanUp() {
	c.session.Watched.Clear()
	if p := recover(); p != nil {
		c.session.LogPanic(p)
	}
	if c.evicted.Load() {
		_ = c.send([]byte(tooManyClients)) // it closes either way
		c.evicted.Store(false)
	}
	_ = c.Close()
	c.tracking.stop()
	c.subs.close()
	c.session.Close()
	c.s.memory.Free(&c.room)
}

// closeWith sends a last error and stops serving.
func (c *conn) closeWith(err error) {
	c.reject(err)
	c.runBatch()
	c.out.Flush()
	c.StopReading()
	c.quit.Store(true)
}

// request is a command as it was received.
type request struct {
	row     *row
	args    [][]byte
	err     error // why it cannot run
	skipped bool  // the reader has dropped it
}

// parse takes a request, or the error that it was skipped with.
func (c *conn) parse(args [][]byte, err error) request {
	c.exchange.commands++
	req := request{args: args, err: err, skipped: err != nil}
	if err == nil {
		req.row, req.err = c.findCommand(args)
	}
	if req.err == nil && c.port.isCluster() && !c.in.Unauthenticated {
		req.err = c.router.route(req.row, args)
	}
	if req.err == nil && req.row.data != nil && !c.in.Unauthenticated {
		req.err = c.s.service.Admit(req.row.data)
	}
	return req
}

func (c *conn) receive(req request) {
	if c.port.isCluster() && req.err == nil {
		req.err = c.router.reloadRedirect(req.row, req.args)
	}
	if c.backlog.overflowed {
		c.backlog.discarded++
		return
	}
	if !c.takeTurn(&req) {
		return
	}
	if c.mayStartSequence(&req) {
		c.runPipeline(req)
	} else {
		c.handle(&req)
	}
}

func (c *conn) handle(req *request) {
	r := req.row
	args := req.args
	err := req.err
	isWatch := r != nil && r.Name == "watch"
	rejectedWatch := isWatch && err != nil && c.port.isCluster()
	if (req.skipped || rejectedWatch) && !c.tx.queuing() {
		c.exchange.watchFailed = true // The request may have been a WATCH.
	}
	switch {
	case c.tx.queuing() && (err != nil || r.flags&notQueued == 0):
		c.tx.add(r, args, err)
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
	if c.tracking.isOn() {
		c.tracking.noteReads(r, args)
	}
	var route service.Route
	if r.data != nil && !c.in.Unauthenticated {
		route = c.session.Route(&service.Job{Data: r.data, Args: args, MayBlock: !c.tx.replaying})
	}
	switch {
	case c.in.Unauthenticated && r.flags&noAuth == 0:
		c.reject(errNoAuth)
	case r.flags&whileSubscribed == 0 && c.subs.listens():
		c.reject(errListens(r.Name))
	case r.joinsJob() && c.s.awaitsData():
		c.reject(command.ErrLoading)
	case r.run == nil, route == service.PerKey, route == service.AllKeys:
		c.enqueue(r, args, route)
	default:
		c.barrier()
		c.beginReply()
		c.runAlone(r, args)
	}
}

// runAlone runs a command that cannot be batched.
func (c *conn) runAlone(r *row, args [][]byte) {
	if c.session.Admission.Dropped() {
		return
	}
	began := c.begin(r.Name)
	c.announce(r, args)
	if c.tracking.isOn() && (r.script != nil || r.Name == "exec") {
		defer c.tracking.trace(r, args)()
	}
	err := c.weigh(args)
	if err == nil {
		before := c.exchange.sent + c.out.Buffered()
		err = c.session.Guard(func() error { return r.run(c, args) })
		if errors.Is(err, service.ErrInternal) && c.exchange.sent+c.out.Buffered() != before {
			c.quit.Store(true) // half a reply cannot be taken back
		}
	}
	c.rest()
	if err != nil {
		c.fail(err)
		if c.tx.queuing() {
			c.tx.abort(errExecAbort) // such as MULTI inside MULTI
		}
	}
	took := c.end(began)
	c.s.count(r, took, err)
	c.out.FlushIfFull()
}

// beginReply applies CLIENT REPLY to the next reply.
func (c *conn) beginReply() {
	c.out.Mute = c.repliesOff || c.skipReply
	c.skipReply = false
}

// isBrowser reports whether a line starts like HTTP or TLS. A web page must not be able to smuggle
// commands in a request body or a TLS session ticket.
func isBrowser(first []byte) bool {
	const handshake = "\x16" // the first byte of TLS
	return bytes.EqualFold(first, []byte("POST")) || bytes.EqualFold(first, []byte("Host:")) || bytes.HasPrefix(first, []byte(handshake))
}
