package peer

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// lane is a queue of calls to a peer, and the main connection that carries them. The connection has at most one
// frame in flight, and calls that arrive meanwhile form the next frame. window.go adds extra connections.
//
// While the lane is connected, a reader goroutine receives the replies, and sends the next frame after each. If
// the lane is idle, the calling goroutine sends its own call, which saves a goroutine switch. The goroutine
// that sets stream.flight owns the stream's frame until the reply starts to arrive. Then the reader owns it.
type lane struct {
	c       *Client
	id      Lane
	channel uint8
	bulk    bool // whether the lane is for large calls; see bulk.go

	// These times are for Client.Silent. They are in nanoseconds since the client was created.
	asked atomic.Int64 // when the lane last became busy; 0 while it is idle
	heard atomic.Int64 // when data last arrived from the peer; 0 if never
	// downloaded is when a part of a large reply last arrived; see patience.go.
	downloaded atomic.Int64

	mu      sync.Mutex // guards the fields below; never held during I/O
	blocked []*pending // calls waiting for space in queue, in order
	queue   []*pending // calls waiting to be sent, in order
	bytes   int        // total size of the calls in queue and in flight
	running bool       // whether the reader goroutine is running
	stream  *stream    // nil unless connected
	circuit circuit
	closed  bool
	window  window
	// reserved is the stream that is about to take the queued calls, or nil.
	reserved *stream
}

// enter adds p to the lane, and starts the reader goroutine if necessary. If it returns a stream, that stream
// was idle, and the caller must call its transmit method immediately.
func (l *lane) enter(p *pending) (*stream, error) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.admits(now); err != nil {
		return nil, err
	}
	limit := l.c.cfg.QueueBytes
	if l.id.ofReplicas() && p.size <= limit/64 {
		limit *= 2 // A small replica call cannot wait, and must not fail because of other clients' large values.
	}
	if l.bytes > 0 && (len(l.blocked) > 0 || l.bytes+p.size > limit) {
		if l.id.ofReplicas() {
			return nil, l.c.full
		}
		l.blocked = append(l.blocked, p)
		return nil, nil
	}
	if l.bytes == 0 {
		l.asked.Store(l.c.age(now))
	}
	l.bytes += p.size
	p.place = inQueue
	l.queue = append(l.queue, p)
	return l.dispatch(now), nil
}

// dispatch finds a connection for the queued calls, and connects if the lane has none. The caller holds mu. If it
// gets a stream, it must call transmit at once.
func (l *lane) dispatch(now time.Time) *stream {
	if len(l.queue) == 0 || l.reserved != nil {
		return nil
	}
	if !l.running {
		l.running = true
		l.c.group.Go(l.run)
	}
	s := l.stream
	if s != nil && s.flight {
		s = l.dueExtra(now)
	}
	if s == nil {
		return nil
	}
	l.reserved = s
	s.flight = true
	s.watch.asked = now
	s.watch.deadline = l.queue[len(l.queue)-1].deadline.Add(answerGrace)
	s.senders.Add(1)
	return s
}

// dispatchInBackground sends the queued calls on another goroutine, if a connection can take them. The caller holds mu.
func (l *lane) dispatchInBackground(now time.Time) {
	if s := l.dispatch(now); s != nil {
		l.c.group.Go(s.transmit)
	}
}

// admits returns an error if the lane is closed or its circuit breaker rejects new calls. While one call
// retries a failed peer, others fail immediately instead of waiting for a likely failure. The caller holds mu.
func (l *lane) admits(now time.Time) error {
	switch {
	case l.closed:
		return &unsent{l.c.failure(errClosed)}
	case l.running && (l.stream == nil || l.stream.flight):
		return l.circuit.err // nil while the circuit is closed
	case !l.running:
		return l.circuit.refuses(now)
	}
	return nil
}

// leave removes p from the lane because its caller has stopped waiting. why is the reason that p was not sent,
// or nil if any part of it was. left is false if p has already completed.
func (l *lane) leave(p *pending) (why error, left bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sent, left := p.leave()
	if !left {
		return nil, false
	}
	why = ErrUnavailable
	switch p.place {
	case awaitingSpace:
		l.blocked, _ = remove(l.blocked, p)
		why = ErrOverloaded
	case inQueue:
		var found bool
		// p is no longer in the queue if the connection has just failed, which empties the queue.
		l.queue, found = remove(l.queue, p)
		if found {
			l.bytes -= p.size
		}
	}
	l.unblock()
	l.settle()
	l.dispatchInBackground(time.Now()) // Calls that waited behind p may have entered the queue.
	if sent {
		why = nil
	}
	return why, true
}

// settle marks the lane as idle if no calls are outstanding. The caller holds mu.
func (l *lane) settle() {
	if l.bytes == 0 {
		l.asked.Store(0)
	}
}

// silent returns how long calls have been outstanding without any data from the peer. age is the current time,
// as returned by Client.age.
func (l *lane) silent(age int64) time.Duration {
	asked := l.asked.Load()
	if asked == 0 {
		return 0
	}
	return time.Duration(max(0, age-max(asked, l.heard.Load())))
}

func remove(list []*pending, p *pending) ([]*pending, bool) {
	if i := slices.Index(list, p); i >= 0 {
		return slices.Delete(list, i, i+1), true
	}
	return list, false
}

// unblock moves blocked calls into the queue for as long as they fit. The caller holds mu.
func (l *lane) unblock() {
	n := 0
	for n < len(l.blocked) && (l.bytes == 0 || l.bytes+l.blocked[n].size <= l.c.cfg.QueueBytes) {
		p := l.blocked[n]
		p.place = inQueue
		l.bytes += p.size
		l.queue = append(l.queue, p)
		n++
	}
	l.blocked = slices.Delete(l.blocked, 0, n)
}

// next finishes the frame in flight on s, and fills the next frame from the queue. It returns the approximate
// size of the new frame, or 0 if the stream is now idle.
func (l *lane) next(s *stream) (bytes int) {
	now := time.Now()
	var expired []*pending
	defer func() { l.endExpired(expired) }()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requeue(&s.frame)
	s.flight = false
	l.unblock()
	expired = l.expire(now)
	l.settle()
	wasReserved := l.reserved == s
	if wasReserved {
		l.reserved = nil
	}
	usesReservation := wasReserved && !s.retired
	if s.role == mainConn || usesReservation || l.extraContinues(s, now) {
		bytes = l.fillFrame(s, now)
	}
	l.dispatchInBackground(now)
	return bytes
}

// fillFrame moves calls from the queue into the empty frame of s, and returns their size. The caller holds mu.
func (l *lane) fillFrame(s *stream, now time.Time) (bytes int) {
	n := 0
	for n < len(l.queue) && n < maxFrameOps && bytes < l.c.cfg.FrameBytes {
		p := l.queue[n]
		p.place = inFlight
		s.frame.parts = append(s.frame.parts, part{p: p})
		bytes += p.size
		n++
	}
	l.queue = slices.Delete(l.queue, 0, n)
	if n > 0 {
		s.markInFlight(now)
		l.window.lastSent = now
		s.transferring.Store(bytes >= timelimit.LargeTransfer)
	}
	return bytes
}

// requeue empties f, and returns its unfinished calls to the queue. A partly sent call goes to the back, so
// that a large call does not starve others. A call that got no space in f goes to the front. The caller holds
// mu.
func (l *lane) requeue(f *frame) {
	l.bytes -= f.finished
	f.finished = 0
	first := 0
	for _, part := range f.parts {
		if part.p == nil {
			continue
		}
		part.p.place = inQueue
		if part.n > 0 {
			l.queue = append(l.queue, part.p)
			continue
		}
		l.queue = slices.Insert(l.queue, first, part.p)
		first++
	}
	clear(f.parts)
	f.parts = f.parts[:0]
}

// run is the lane's reader goroutine. It connects, serves the connection until it closes, and then fails the
// outstanding calls. If the connection only reached its maximum age, run reconnects and keeps the calls.
func (l *lane) run() {
	for {
		s, err := l.c.connect(l, mainConn)
		if err != nil {
			l.ended(nil, err)
			return
		}
		if err = l.attach(s); err == nil {
			err = s.run()
		}
		_ = s.conn.Close()
		if errors.Is(err, errIdle) {
			return // Another goroutine may already own the lane.
		}
		l.mu.Lock()
		l.stream = nil // This keeps new senders from starting.
		if errors.Is(err, errOld) {
			l.requeue(&s.frame)
			l.settle()
		}
		l.mu.Unlock()
		s.senders.Wait()
		if !errors.Is(err, errOld) {
			l.ended(s, err)
			return
		}
	}
}

// attach makes s the lane's main stream. It marks s as in flight, so that the reader sends the queued calls
// before a new caller can find the lane idle.
func (l *lane) attach(s *stream) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return errClosed
	}
	s.flight = true
	l.stream = s
	l.heard.Store(l.c.age(time.Now())) // The handshake response counts as data from the peer.
	return nil
}

// ended fails all outstanding calls. The reader goroutine calls it before exiting, once all senders have
// finished. The loss of an idle connection does not open the circuit, because the peer may already have
// restarted.
func (l *lane) ended(s *stream, err error) {
	now := time.Now()
	l.mu.Lock()
	failed := slices.Concat(l.queue, l.blocked)
	for _, p := range l.queue {
		l.bytes -= p.size
	}
	if s != nil {
		failed = append(failed, l.abort(&s.frame, err)...)
	}
	if s == nil || s.flight || len(failed) > 0 {
		l.circuit.failed(now, &unsent{l.c.failure(err)}, rand.Float64())
		l.c.failed.Store(l.c.age(now))
	}
	l.window.pause(now)
	l.queue = nil
	l.blocked = nil
	l.running = false
	l.settle()
	l.mu.Unlock()
	l.fail(failed, err)
}

// abort returns the unfinished calls of a frame whose connection has closed with err. The caller holds mu.
func (l *lane) abort(f *frame, err error) (unfinished []*pending) {
	l.bytes -= f.finished
	for _, part := range f.parts {
		if part.p == nil {
			continue
		}
		if errors.Is(err, errGoodbye) && part.answered == 0 {
			part.p.sent -= part.n // A goodbye guarantees that the peer has not served these operations.
		}
		l.bytes -= part.p.size
		unfinished = append(unfinished, part.p)
	}
	return unfinished
}

// fail completes calls with the error that has closed their connection.
func (l *lane) fail(calls []*pending, cause error) {
	err := l.c.failure(cause)
	notSent := &unsent{err}
	for _, p := range calls {
		if p.sent == 0 {
			p.end(notSent)
		} else {
			p.end(err)
		}
	}
	l.c.log.Debug("stream ended", "lane", l.id, "failed", len(calls), "error", err)
}

// close rejects further calls and closes the connections. The reader goroutine then fails the outstanding
// calls.
func (l *lane) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.window.close()
	if l.stream != nil {
		_ = l.stream.conn.Close()
	}
}
