package service

import (
	"context"
	"errors"
	"net"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/network/forwarded"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// Session serves one client: a Redis connection, an HTTP request, or a call of the embedded client. It is
// not safe for concurrent use.
//
// Results hold memory until the next Release, so a front end sends them first. Methods for Redis commands
// return error replies (resp.Error). The others return errors for package errclass.
type Session struct {
	*Service
	Client
	// Unrepeatable is set once a write may have been applied. Only the front end clears it.
	Unrepeatable bool

	Admission Admission
	Scripting Scripting
	Watched   WatchSet

	ctx     context.Context // of all calls to the node
	timeout time.Duration
	oneShot bool // see Limit
	planner *command.Planner
	room    *clientmem.Room
	reads   readMemory
	work    workMemory
	fetch   fetch
	request observedRequest
	trace   *trace // set during Command

	forStatus bool // The node has opened the session itself, to report its status.
}

// Client describes a session's client. The front end may change it between calls.
type Client struct {
	Grant *auth.Grant
	DB    namespace.ID // of Redis commands
	Needs Needs
	Order Order // of pipelined Redis commands
	// Header is that of an HTTP request, and otherwise nil. Only the log uses it.
	Header http.Header
	// Slots limits the listings and flushes of scripts and MULTIs. It is zero except for a Redis Cluster client.
	Slots keyhash.SlotRange
	// Copies is how often the front end holds a value while it encodes it as JSON, or 0 if it does not.
	Copies int
	// Arrival is when the timeout of the next write starts, or zero for the moment it is sent. A write
	// must not start after its client has given up, even if this process was paused meanwhile.
	Arrival time.Time
	// AfterCall, if set, gets the context of each call to the node that did not block.
	AfterCall func(context.Context)
	// Traced may be nil.
	Traced Tracer
}

// Needs is the kv.Op.Need of a client's reads and writes.
type Needs struct{ Read, Write int }

// apply sets the Need of operations, unless the client uses the defaults.
func (n Needs) apply(ops []kv.Op) {
	if n == (Needs{}) {
		return
	}
	for i := range ops {
		if ops[i].Verb.IsWrite() {
			ops[i].Need = n.Write
		} else {
			ops[i].Need = n.Read
		}
	}
}

// NeedOf returns the kv.Op.Need of a consistency level, and false for an unknown level.
func NeedOf(level client.Consistency) (need int, known bool) {
	switch level {
	case client.One:
		return 1, true
	case client.All:
		return kv.All, true
	}
	return 0, level == client.Quorum
}

// Open returns a session whose calls end with ctx. room is the client's share of Config.Memory, of which
// the front end may hold more for the request. The caller must close the session.
func (s *Service) Open(ctx context.Context, room *clientmem.Room, grant *auth.Grant) *Session {
	session, _ := s.sessions.Get().(*Session)
	if session == nil {
		session = &Session{Service: s}
		session.planner = command.NewPlanner(s.Now, session.reserveForHandler)
		session.reset()
	}
	session.Grant = grant
	session.ctx = ctx
	session.timeout = s.Timeout
	session.room = room
	return session
}

// Limit makes this a session of one request, whose writes all end within timeout of its arrival.
func (s *Session) Limit(arrival time.Time, timeout time.Duration) {
	s.Arrival = arrival
	s.timeout = timeout
	s.oneShot = true
}

// Deadline returns the time after which no write of a session with a Limit starts, and otherwise zero.
func (s *Session) Deadline() time.Time {
	if !s.oneShot || s.Arrival.IsZero() {
		return time.Time{}
	}
	return s.Arrival.Add(s.timeout)
}

// lastStart returns when a waiting request has only a tenth of its timeout left. If it started later, it would
// probably fail as though the cluster were down, or have an unknown outcome.
func lastStart(arrival time.Time, timeout time.Duration) time.Time {
	return arrival.Add(timeout - timeout/10)
}

// Close releases all that the session holds. Neither it nor its results may be used afterwards.
func (s *Session) Close() {
	if !s.request.began.IsZero() {
		s.End(time.Since(s.request.began))
	}
	s.Admission.EndTurn()
	s.Watched.Clear()
	s.Release()
	if s.work.batch != nil {
		s.work.batch.Release()
	}
	s.reset()
	s.sessions.Put(s)
}

// reset prepares the session for a new client. It keeps only the planner and the buffer for values.
func (s *Session) reset() {
	service := s.Service
	planner := s.planner
	buffer := s.fetch.value
	*s = Session{}
	s.Service = service
	s.planner = planner
	s.fetch.value = buffer

	s.Admission.session = s
	s.Scripting = Scripting{session: s, engine: s.Scripts.engine, store: &s.Scripts.store, cluster: scriptCluster{s}}
	s.Watched.session = s
	s.reads.session = s
	s.work.session = s
	s.request.monitor = s.Top
}

// begin returns the context of one call to the node, for end.
func (s *Session) begin(writes bool) *httpconn.Timeout {
	var from time.Time
	s.request.called = true
	if writes {
		from = s.Arrival
	}
	return httpconn.NewTimeout(s.ctx, from, s.timeout)
}

// conclude passes on what a job has returned besides its replies. Its result is that of Publish.
func (s *Session) conclude(done *command.Outcome) (receivers []int) {
	receivers = s.publishCommitted(done.Publication)
	if s.Traced != nil && done.Replies != nil {
		s.Traced.Used(done.Uses)
	}
	return receivers
}

func (s *Session) end(ctx *httpconn.Timeout) {
	ctx.End()
	if s.AfterCall != nil {
		s.AfterCall(ctx)
	}
}

// ErrInternal is the error after a panic. It is not a resp.Error, so a write's outcome is unknown.
var ErrInternal = errors.New("ERR internal error; see the node's log")

// Guard turns a panic in f into ErrInternal, so that it fails only the current request.
func (s *Session) Guard(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			s.LogPanic(p)
			err = ErrInternal
		}
	}()
	return f()
}

// LogPanic logs a recovered panic with its stack.
func (s *Session) LogPanic(p any) {
	var from net.Addr
	if conn := s.room.Conn; conn != nil {
		from = conn.RemoteAddr()
	}
	fields := append([]any{"client", from}, forwarded.LogFields(s.Header)...)
	s.Logger.Error("request panicked", append(fields, "panic", p, "stack", string(debug.Stack()))...)
}
