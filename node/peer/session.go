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

// recent is how old a frame may be that nobody can have given up.
const recent = 500 * time.Millisecond

// patience is how long a peer may ask nothing. A node hangs up by itself before that.
const patience = 2 * maxIdle

// errGivenUp ends a session whose peer has hung up while its frame waited.
var errGivenUp = errors.New("the peer abandoned its request")

// errLate is the error of a call that came after its deadline: nothing of it was
// done, and nobody waits for it, as a rule.
var errLate = NotSent(fmt.Errorf("%w: the call came after its deadline", ErrUnavailable))

// session is the served end of a stream. One goroutine reads a frame, serves
// its calls and sends the results; another says every now and then that the
// first is still at it.
type session struct {
	server    *Server
	lane      Lane
	role      role
	peer      string // the name of the caller
	meant     uint64 // the storage identity that it asks; 0 is any
	level     uint32 // the feature level that it supports
	withholds bool   // see bulk.go
	conn      net.Conn
	end       time.Time // when the connection is too old
	from      stallReader
	r         *bufio.Reader // of from

	// Of the first goroutine while it is at a frame, else guarded by mu.
	in, out []byte
	req     request
	results []kv.Result
	// previousFrame is the time from the sending of the previous frame to its answer.
	previousFrame time.Duration
	said          time.Time // before the last word went out: see request
	held          int64     // of the memory that there is for others
	need          int64     // of it by the frame that is served
	large         bool      // see enlarge

	mu sync.Mutex // guards all below, and the order of frames
	w  stallWriter
	at progress
}

// progress is how far a session has come.
type progress struct {
	frame uint64 // number of the frame that came last
	done  bool   // whether it was answered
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
	defer func() { _ = conn.Close() }() // it is of no more use, whatever it says
	t := &session{
		server: s, lane: Lane(lane), conn: conn,
		peer:      header(r.Header, headerFrom),
		level:     levelOf(r.Header),
		withholds: r.Header.Get(headerWithhold) != "",
		meant:     storageOf(r.Header, headerToStorage),
		w:         stallWriter{conn: conn, stall: s.cfg.Stall},
		end:       time.Now().Add(2 * maxAge), // a node reconnects before that
		at:        progress{done: true},
	}
	if r.Header.Get(headerExtra) != "" {
		t.role = extraConn
	}
	t.r = bufio.NewReaderSize(&t.from, t.role.bufferSize())
	t.from = stallReader{Conn: conn, expect: s.expect, stall: s.cfg.Stall}
	log := s.cfg.Logger.With("peer", t.peer, "addr", conn.RemoteAddr(), "lane", lane)
	log.Debug("stream opened")
	err = errUnasked
	if rw.Reader.Buffered() == 0 { // a client waits for the answer
		err = t.run(r.Context(), w.Header())
	}
	log.Debug("stream ended", "error", err)
}

// run answers the handshake and serves frames until the connection ends. ctx
// is the server's: it ends where the session is to be cut short.
func (t *session) run(ctx context.Context, h http.Header) error {
	if err := t.welcome(h); err != nil {
		return err
	}
	if !t.server.enroll(t) {
		return errEnding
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
		if errors.Is(err, errEnding) {
			t.leave()
		}
		if err != nil {
			return err
		}
	}
}

// goodbyeGrace is how long a session that has said goodbye waits for the peer to
// hang up.
const goodbyeGrace = time.Second

// leave says goodbye. What comes until the peer has heard it is thrown away: if
// this node hung up first, what the peer has just sent might destroy the word on
// its way.
func (t *session) leave() {
	clock := t.server.cfg.Clock
	t.mu.Lock()
	_, err := t.w.Write(goodbye(clock.Last(), clock.Now()))
	t.mu.Unlock()
	if err == nil && t.conn.SetReadDeadline(time.Now().Add(goodbyeGrace)) == nil {
		_, _ = io.Copy(io.Discard, t.r) // until it hangs up, or does not
	}
}

// ending is the error of reading from a peer: errEnding where it is the server
// that has no more patience for it.
func (t *session) ending(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) && t.server.ends() {
		return errEnding
	}
	return err
}

// welcome answers the handshake with the headers h.
func (t *session) welcome(h http.Header) error {
	head := &strings.Builder{}
	head.WriteString("HTTP/1.1 101 Switching Protocols\r\n")
	h.Set("Connection", "Upgrade")
	h.Set("Upgrade", protocol)
	if t.server.acceptsExtra() {
		h.Set(headerExtra, "1")
	}
	_ = h.Write(head) // a strings.Builder
	head.WriteString("\r\n")
	t.said = time.Now()
	_, err := io.WriteString(&t.w, head.String())
	return err
}

// frame waits for a frame, and serves it.
func (t *session) frame(ctx context.Context) error {
	if _, err := t.r.Peek(1); err != nil {
		return t.ending(err)
	}
	t.mu.Lock()
	t.at = progress{frame: t.at.frame + 1}
	t.mu.Unlock()
	whole := hasFrame(t.r) // as nearly all have
	if !whole {
		t.from.begin()
	}
	size, err := frameSize(t.r, t.server.cfg.MaxFrame)
	if err != nil {
		return t.ending(err)
	}
	if size >= timelimit.LargeTransfer {
		defer t.reportProgress()()
	}
	if err := t.take(ctx, size); err != nil {
		return t.ending(err)
	}
	if !whole {
		t.from.end()
	}
	if err := decodeRequest(t.in, &t.req); err != nil {
		return err
	}
	if n := int64(len(t.req.ops)) * opMemory; n > unasked && !t.more(n) {
		if err := t.await(ctx, n); err != nil {
			return t.refuse(NotSent(fmt.Errorf("%s: %w: %w", t.server.cfg.Self.Name, ErrUnavailable, err)))
		}
	}
	if err := t.objects(); err != nil {
		return t.refuse(err)
	}
	sent := t.said.Add(t.req.since)
	if time.Since(sent) > recent && socket.Of(t.conn).GivenUp() {
		return errGivenUp // and told its clients that nothing is known of this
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

// objects returns why the frame is not served, or takes in its sender's clock.
func (t *session) objects() error {
	cfg := &t.server.cfg
	if err := sameStorage(t.meant, cfg.Self.Storage()); err != nil {
		return err // the node has taken a new identity since the handshake
	}
	if err := cfg.Self.acceptsLevel(t.peer, t.level); err != nil {
		return err
	}
	if err := cfg.Self.Witness.Err(); err != nil {
		return rolledBack(&cfg.Self, err)
	}
	theirs, ours := t.req.wall, cfg.Clock.Now()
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
	t.req = request{} // which may be large
	for range n {
		if err := t.append([]kv.Result{{Err: err}}); err != nil {
			return err
		}
	}
	return t.flush(true)
}

// beats looks after the first goroutine until over is closed.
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

// beat looks where the session is, and returns it. Where that is a frame that
// was seen there last time, it sends a reply without results: the peer is to
// know that somebody is at work; or gives it up, where that may take for ever. Where
// nothing came since, it lets go of memory.
func (t *session) beat(seen progress) progress {
	if !t.mu.TryLock() { // a reply is on its way
		return progress{}
	}
	defer t.mu.Unlock()
	switch {
	case time.Now().After(t.end):
		_ = t.conn.Close()
	case t.at != seen:
	case t.at.done:
		t.release()
		if time.Since(t.said) > patience {
			_ = t.conn.Close()
		}
	case t.server.cfg.Hangs != nil && t.server.cfg.Hangs():
		_ = t.conn.Close()
	default:
		t.sendEmptyReply()
	}
	return t.at
}
