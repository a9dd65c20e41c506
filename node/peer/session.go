package peer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/kv"
)

// recent is the age up to which a frame is served without checking whether its sender has disconnected.
const recent = 500 * time.Millisecond

// sessionIdleTimeout is how long the server keeps an idle session. Clients normally disconnect first.
const sessionIdleTimeout = 2 * maxIdle

// errAbandoned closes a session whose peer disconnected before its frame could be served.
var errAbandoned = errors.New("the peer abandoned its request")

// errLate is the error for a call whose deadline passed before it was served. None of its operations was
// performed, and the caller has usually stopped waiting.
var errLate = NotSent(fmt.Errorf("%w: the call came after its deadline", ErrUnavailable))

// session is the server side of a stream. The serving goroutine reads a frame, serves its calls and sends the
// results. A second goroutine sends heartbeats while that takes long.
type session struct {
	server      *Server
	lane        Lane
	role        role
	peer        string // the name of the caller
	wantStorage uint64 // the storage ID that the caller expects, or 0 for any
	level       uint32 // the feature level that the caller supports
	withholds   bool   // whether large values are left for the bulk connection; see bulk.go
	conn        net.Conn
	end         time.Time // when the connection reaches its maximum age
	from        stallReader
	r           *bufio.Reader // buffers the stallReader above

	// The serving goroutine owns these fields while it handles a frame. Between frames, mu guards them.
	in, out []byte
	req     request
	results []kv.Result
	// previousFrame is the time from the sending of the previous frame to its answer.
	previousFrame time.Duration
	lastReply     time.Time // the time just before the last reply was sent; see request.go
	held          int64     // bytes acquired from the memory budget
	need          int64     // the part of held that the current frame needs
	large         bool      // whether memory is reserved for full-size replies; see enlarge

	mu sync.Mutex // guards the fields below, and serializes writes of frames
	w  stallWriter
	at progress
}

// progress is the state of a session's latest request frame.
type progress struct {
	frame uint64 // sequence number of the frame
	done  bool   // whether the reply is complete
}

// stream turns a request into a session, and runs it.
func (s *Server) stream(w http.ResponseWriter, r *http.Request) {
	lane, err := strconv.ParseUint(r.Header.Get(headerLane), 10, 8)
	if want := r.Header.Get("Upgrade"); want != protocol {
		w.Header().Set("Upgrade", protocol)
		if !strings.HasPrefix(want, protocolFamily) {
			err = errors.New("a stream needs an upgrade to " + protocol)
		} else {
			err = fmt.Errorf("this node speaks %s, not %s", protocol, want)
		}
		fail(w, http.StatusUpgradeRequired, err)
		return
	}
	if err != nil || lane >= laneCount {
		fail(w, http.StatusBadRequest, errors.New("no such lane"))
		return
	}
	conn, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		fail(w, http.StatusInternalServerError, err)
		return
	}
	defer s.callers.leave(conn)
	defer func() { _ = conn.Close() }()
	t := &session{
		server: s, lane: Lane(lane), conn: conn,
		peer:        header(r.Header, headerFrom),
		level:       levelOf(r.Header),
		withholds:   r.Header.Get(headerWithhold) != "",
		wantStorage: storageOf(r.Header, headerToStorage),
		w:           stallWriter{conn: conn, stall: s.cfg.Stall},
		end:         time.Now().Add(2 * maxAge), // Clients normally reconnect earlier.
		at:          progress{done: true},
	}
	if r.Header.Get(headerExtra) != "" {
		t.role = extraConn
	}
	t.r = bufio.NewReaderSize(&t.from, t.role.bufferSize())
	t.from = stallReader{Conn: conn, expect: s.expect, stall: s.cfg.Stall}
	log := s.cfg.Logger.With("peer", t.peer, "addr", conn.RemoteAddr(), "lane", lane)
	log.Debug("stream opened")
	err = errUnexpected
	if rw.Reader.Buffered() == 0 { // A client must not send frames before the handshake response.
		err = t.run(r.Context(), w.Header())
	}
	log.Debug("stream ended", "error", err)
}

// run completes the handshake, and serves frames until the connection closes. The server cancels ctx to abort
// the session.
func (t *session) run(ctx context.Context, h http.Header) error {
	if err := t.welcome(h); err != nil {
		return err
	}
	if !t.server.enroll(t) {
		return errShuttingDown
	}
	defer t.server.dismiss(t)
	t.release()
	defer t.release()
	var beating sync.WaitGroup
	defer beating.Wait()
	over := make(chan struct{})
	defer close(over)
	beating.Go(func() { t.beats(over) })
	for {
		err := t.frame(ctx)
		if errors.Is(err, errShuttingDown) {
			t.leave()
		}
		if err != nil {
			return err
		}
	}
}

// goodbyeGrace is how long a session waits for the peer to disconnect after the goodbye frame.
const goodbyeGrace = time.Second

// leave sends the goodbye frame, and discards input until the peer disconnects. Closing the connection with
// unread data would reset it, and the peer might then never receive the goodbye.
func (t *session) leave() {
	clock := t.server.cfg.Clock
	t.mu.Lock()
	_, err := t.w.Write(goodbye(clock.Last(), clock.Now()))
	t.mu.Unlock()
	if err == nil && t.conn.SetReadDeadline(time.Now().Add(goodbyeGrace)) == nil {
		_, _ = io.Copy(io.Discard, t.r) // This stops at EOF or at the deadline.
	}
}

// readError returns errShuttingDown if a read failed because shutdown interrupted it, and err otherwise.
func (t *session) readError(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) && t.server.isDraining() {
		return errShuttingDown
	}
	return err
}

// welcome answers the handshake with the headers h.
func (t *session) welcome(h http.Header) error {
	h.Set("Connection", "Upgrade")
	h.Set("Upgrade", protocol)
	if t.server.acceptsExtra() {
		h.Set(headerExtra, "1")
	}
	t.lastReply = time.Now()
	return writeHead(&t.w, http.StatusSwitchingProtocols, h)
}

// frame waits for a frame, and serves it.
func (t *session) frame(ctx context.Context) error {
	if _, err := t.r.Peek(1); err != nil {
		return t.readError(err)
	}
	t.mu.Lock()
	t.at = progress{frame: t.at.frame + 1}
	t.mu.Unlock()
	whole := hasFrame(t.r) // Most frames arrive in one piece, and need no read deadline.
	if !whole {
		t.from.begin()
	}
	size, err := frameSize(t.r, t.server.cfg.MaxFrame)
	if err != nil {
		return t.readError(err)
	}
	if size >= timelimit.LargeTransfer {
		defer t.reportProgress()()
	}
	if err := t.take(ctx, size); err != nil {
		return t.readError(err)
	}
	if !whole {
		t.from.end()
	}
	if err := decodeRequest(t.in, &t.req); err != nil {
		return err
	}
	if n := int64(len(t.req.ops)) * opMemory; n > unbudgetedBytes && !t.tryGrow(n) {
		if err := t.await(ctx, n); err != nil {
			return t.refuse(NotSent(fmt.Errorf("%s: %w: %w", t.server.cfg.Self.Name, ErrUnavailable, err)))
		}
	}
	if err := t.admitFrame(); err != nil {
		return t.refuse(err)
	}
	sent := t.lastReply.Add(t.req.since)
	if time.Since(sent) > recent && socket.Of(t.conn).GivenUp() {
		return errAbandoned // The peer has already told its clients that the outcome is unknown.
	}
	return t.answer(ctx, sent)
}

// take reads a frame once there is memory for it.
func (t *session) take(ctx context.Context, size int) error {
	err := t.reserve(ctx, size)
	if err == nil {
		t.in, err = readFrame(t.r, t.in, t.server.cfg.MaxFrame)
	}
	return err
}

// admitFrame returns an error if the current frame must be rejected. Otherwise it advances this node's clock to
// the sender's, unless the sender is too far ahead.
func (t *session) admitFrame() error {
	cfg := &t.server.cfg
	if err := sameStorage(t.wantStorage, cfg.Self.Storage()); err != nil {
		return err // This node's storage ID has changed since the handshake.
	}
	if err := cfg.Self.acceptsLevel(t.peer, t.level); err != nil {
		return err
	}
	if err := cfg.Self.Witness.Err(); err != nil {
		return rolledBack(&cfg.Self, err)
	}
	theirs := t.req.wall
	ours := cfg.Clock.Now()
	switch {
	case !isAhead(theirs, ours):
		cfg.Clock.Observe(t.req.clock)
	case t.lane.ofReplicas():
		return fmt.Errorf("%w: %s is %d ms ahead of %s; synchronize their clocks", ErrClock, t.peer, theirs-ours, cfg.Self.Name)
	}
	return nil
}

// refuse answers each operation of the frame with err.
func (t *session) refuse(err error) error {
	n := len(t.req.ops)
	t.req = request{} // Free the decoded request, which may be large.
	for range n {
		if err := t.append([]kv.Result{{Err: err}}); err != nil {
			return err
		}
	}
	return t.flush(true)
}

// beats is the heartbeat goroutine. It calls beat every quarter of the stall timeout until over is closed.
func (t *session) beats(over <-chan struct{}) {
	ticker := time.NewTimer(sleep.Aligned(t.server.cfg.Stall / 4))
	defer ticker.Stop()
	var seen progress
	for {
		select {
		case <-over:
			return
		case <-ticker.C:
			ticker.Reset(sleep.Aligned(t.server.cfg.Stall / 4))
			seen = t.beat(seen)
		}
	}
}

// beat compares the session's progress with seen, the result of the previous beat, and returns the current
// progress. If the same frame is still being served, it sends an empty reply as a heartbeat, or closes the
// connection if the handler hangs. If the session has stayed idle, it releases the session's memory. It also
// closes a connection that is too old or has been idle for too long.
func (t *session) beat(seen progress) progress {
	if !t.mu.TryLock() { // A reply is being sent.
		return progress{}
	}
	defer t.mu.Unlock()
	switch {
	case time.Now().After(t.end):
		_ = t.conn.Close()
	case t.at != seen:
	case t.at.done:
		t.release()
		if time.Since(t.lastReply) > sessionIdleTimeout {
			_ = t.conn.Close()
		}
	case t.server.cfg.Hangs != nil && t.server.cfg.Hangs():
		_ = t.conn.Close()
	default:
		t.sendEmptyReply()
	}
	return t.at
}
