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

// lane is a queue of calls to a peer, and its main connection. That has at most one frame
// in flight; whatever gathers meanwhile is the next one. window.go adds extra connections.
//
// While it is connected, a goroutine of its own sits in read. It takes the
// replies, and after each it sends what has gathered. A call that finds the
// lane idle is sent by its caller, which spares it a change of goroutine.
// Whoever sets flight owns the stream's frame until the reply has begun, when
// it becomes the reader's.
type lane struct {
	c       *Client
	id      Lane
	channel uint8
	bulk    bool // see bulk.go

	// For Silent, in nanoseconds since the client was made; 0 is never.
	asked atomic.Int64 // since when something is queued or in flight
	heard atomic.Int64 // when anything came last

	mu      sync.Mutex // guards all below; never held over I/O
	door    []*pending // wait for room in queue, in order
	queue   []*pending // wait for a frame, in order
	bytes   int        // of the calls in queue and in flight
	running bool       // the goroutine exists
	stream  *stream    // nil unless connected
	circuit circuit
	closed  bool
	window  window
	// reserved is the stream that is about to take the queued calls, or nil.
	reserved *stream
}

// enter takes p in, and starts the goroutine where there is none. Where it
// returns a stream, the lane was idle: the caller must call transmit at once.
func (l *lane) enter(p *pending) (*stream, error) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.admits(now); err != nil {
		return nil, err
	}
	limit := l.c.cfg.QueueBytes
	if l.id.ofReplicas() && p.size <= limit/64 {
		limit *= 2 // it cannot wait, and must not fail because of other clients' large values
	}
	if l.bytes > 0 && (len(l.door) > 0 || l.bytes+p.size > limit) {
		if l.id.ofReplicas() {
			return nil, l.c.full
		}
		l.door = append(l.door, p)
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

// admits returns the error of a call that comes now, or nil. While one call
// tries a peer that failed before, others fail at once: they would only wait
// for the next failure. The caller holds mu.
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

// leave takes p out for a caller that waits no longer. It returns what kept p
// from being sent, nil where any of it was sent, and whether it has left: false
// means that it has ended meanwhile.
func (l *lane) leave(p *pending) (why error, left bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sent, left := p.leave()
	if !left {
		return nil, false
	}
	why = ErrUnavailable
	switch p.place {
	case atDoor:
		l.door, _ = remove(l.door, p)
		why = ErrOverloaded
	case inQueue:
		var found bool
		// It is not there where the connection has ended, and with it all that
		// waited.
		if l.queue, found = remove(l.queue, p); found {
			l.bytes -= p.size
		}
	}
	l.open()
	l.settle()
	l.dispatchInBackground(time.Now()) // Calls that waited behind p may have entered the queue.
	if sent {
		why = nil
	}
	return why, true
}

// settle notes where nothing is asked of the peer any more. The caller holds
// mu.
func (l *lane) settle() {
	if l.bytes == 0 {
		l.asked.Store(0)
	}
}

// silent returns for how long something has been asked, when the client was of
// this age, and nothing come.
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

// open moves to the queue what has room there. The caller holds mu.
func (l *lane) open() {
	n := 0
	for n < len(l.door) && (l.bytes == 0 || l.bytes+l.door[n].size <= l.c.cfg.QueueBytes) {
		p := l.door[n]
		p.place = inQueue
		l.bytes += p.size
		l.queue = append(l.queue, p)
		n++
	}
	l.door = slices.Delete(l.door, 0, n)
}

// next ends the frame in flight and takes from the queue what the next one may
// carry. It returns how many bytes that is about, or 0 if the stream is idle now.
func (l *lane) next(s *stream) (bytes int) {
	now := time.Now()
	var expired []*pending
	defer func() { l.endExpired(expired) }()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requeue(&s.frame)
	s.flight = false
	l.open()
	expired = l.expire(now)
	l.settle()
	wasReserved := l.reserved == s
	if wasReserved {
		l.reserved = nil
	}
	if s.role == mainConn || wasReserved && !s.retired || l.extraContinues(s, now) {
		bytes = l.board(s, now)
	}
	l.dispatchInBackground(now)
	return bytes
}

// board moves calls from the queue into the empty frame of s, and returns their size. The caller holds mu.
func (l *lane) board(s *stream, now time.Time) (bytes int) {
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
		s.takeOff(now)
		l.window.lastSent = now
		s.transferring.Store(bytes >= timelimit.LargeTransfer)
	}
	return bytes
}

// requeue empties f, and puts calls that have more to send back into the
// queue: to its end, so that a large one does not keep the others waiting, but
// to its front where there was no room for any of it. The caller holds mu.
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

// run connects, serves the connection until it ends, and fails what waits. If the connection was
// only too old, what waits goes by the next one.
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
		_ = s.conn.Close() // it is of no more use, whatever it says
		if errors.Is(err, errIdle) {
			return // and the lane is not this goroutine's any more
		}
		l.mu.Lock()
		l.stream = nil // nobody begins to send from here on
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

// attach makes s the lane's stream. It begins in flight, so that what waits
// already is sent before anybody finds the lane idle.
func (l *lane) attach(s *stream) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return errClosed
	}
	s.flight = true
	l.stream = s
	l.heard.Store(l.c.age(time.Now())) // the answer to the handshake
	return nil
}

// ended fails everything that waits, once the goroutine is about to end and
// nobody sends. A connection that ended while nothing was asked of it does
// not open the circuit: the peer may be back already.
func (l *lane) ended(s *stream, err error) {
	now := time.Now()
	l.mu.Lock()
	failed := slices.Concat(l.queue, l.door)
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
	l.door = nil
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
			part.p.sent -= part.n // the peer has not looked at it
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

// close refuses further calls and ends the connection. The goroutine fails
// what waits.
func (l *lane) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.window.close()
	if l.stream != nil {
		_ = l.stream.conn.Close()
	}
}
