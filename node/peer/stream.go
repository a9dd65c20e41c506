package peer

import (
	"bufio"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
)

// answerGrace is how long the client waits for a reply after a frame's latest deadline. A healthy peer may send
// "deadline exceeded" only once that deadline has passed.
const answerGrace = 500 * time.Millisecond

// maxIdle is how long an idle connection is kept. A request's send time is measured from the previous reply, so
// this bounds the error caused by clock drift between the two machines.
const maxIdle = time.Minute

// maxAge limits the lifetime of a connection, which could otherwise outlive its TLS certificates indefinitely.
const maxAge = 10 * time.Minute

// Reasons for closing a connection.
var (
	errClosed     = errors.New("this node is shutting down")
	errStalled    = errors.New("the peer does not answer")
	errUnexpected = errors.New("unexpected reply from the peer")
	errMissing    = errors.New("incomplete reply from the peer")
	errGoodbye    = errors.New("the peer is shutting down")
	errIdle       = errors.New("idle connection")
	errOld        = errors.New("the connection reached its maximum age")
)

// stream is a connection of a lane, after the handshake.
type stream struct {
	lane  *lane
	role  role
	conn  net.Conn
	r     *bufio.Reader
	w     stallWriter
	in    []byte // the reply frame
	rep   reply
	heard time.Time // when the reader last received data
	// lastReply is when the peer's last reply started to arrive; see request.go. Only the owner of frame uses it.
	lastReply time.Time
	// senders counts the goroutines other than the reader that send.
	senders sync.WaitGroup
	frame   frame     // owned by the goroutine that set flight, then by the reader
	end     time.Time // when the connection reaches its maximum age
	// transferring is set while the frame in flight or its reply is large.
	transferring atomic.Bool
	downloading  bool // The reader is in a large reply frame.
	acceptsExtra bool // The peer accepts extra connections.

	// Guarded by the lane's mu.
	flight  bool
	retired bool // This extra connection takes no more frames.
	watch   watch
}

// frame holds one request frame, and tracks the results received for it.
type frame struct {
	out      []byte
	parts    []part
	want     int // number of results still expected
	at       int // index of the part that gets the next result
	finished int // total size of the calls completed or abandoned in this frame
}

// part is one call's share of a frame: n operations, starting at index lo. answered counts those whose results
// have arrived. p is nil once the call has completed.
type part struct {
	p        *pending
	lo, n    int
	answered int
}

// watch holds the timeout state of the frame in flight.
type watch struct {
	number   uint64    // sequence number of the frame, starting at 1
	asked    time.Time // when the frame was sent
	deadline time.Time // the latest deadline of its calls, plus answerGrace
	alarm    time.Time // the connection's read deadline, or zero if it has none
}

// markInFlight marks s.frame as in flight, and sets its timeouts. The caller holds the lane's mu.
func (s *stream) markInFlight(now time.Time) {
	s.flight = true
	s.frame.at = 0
	s.watch.asked = now
	s.watch.number++
	var last time.Time
	for i := range s.frame.parts {
		p := s.frame.parts[i].p
		if d := p.deadline.Add(p.overtime); d.After(last) {
			last = d
		}
	}
	s.watch.deadline = last.Add(answerGrace)
	at := earlier(now.Add(s.lane.c.cfg.Stall), s.watch.deadline)
	if s.watch.alarm.IsZero() || at.Before(s.watch.alarm) {
		s.setAlarm(at)
	}
}

// setAlarm sets the read deadline, to wake the reader at the given time. An alarm is not canceled when the
// reply arrives. Instead, checkTimeouts checks whether it still applies, so most frames need no timer update.
func (s *stream) setAlarm(at time.Time) {
	s.watch.alarm = at
	_ = s.conn.SetReadDeadline(at) // This fails only on a closed connection, which the reader notices.
}

// callerSends is the size in bytes of the largest frame that a calling goroutine writes itself. That much fits
// in the kernel's send buffer on an idle connection, so a stalled peer cannot block the caller.
const callerSends = 16 << 10

// transmit sends the queued calls on a stream that lane.dispatch has reserved.
func (s *stream) transmit() {
	switch bytes := s.lane.next(s); {
	case bytes == 0:
		s.senders.Done()
	case bytes > callerSends:
		s.lane.c.group.Go(s.finish)
	default:
		s.finish()
	}
}

// finish sends the frame from a goroutine counted in s.senders. On error it closes the connection, so that the
// reader fails the calls.
func (s *stream) finish() {
	defer s.senders.Done()
	if err := s.send(); err != nil {
		_ = s.conn.Close()
	}
}

// send encodes and writes s.frame. If all its calls were abandoned, it sends the next frame instead.
func (s *stream) send() error {
	for {
		if s.encode(time.Now()) {
			_, err := s.w.Write(s.frame.out)
			return err
		}
		if s.lane.next(s) == 0 {
			return nil
		}
	}
}

// encode builds the frame. It reports whether there is anything in it.
func (s *stream) encode(now time.Time) bool {
	cfg := &s.lane.c.cfg
	f := &s.frame
	f.out = appendRequestHeader(beginFrame(f.out), cfg.Clock.Last(), cfg.Clock.Now(), now.Sub(s.lastReply))
	ops := maxFrameOps
	for i := range f.parts {
		part := &f.parts[i]
		part.lo = part.p.sent
		f.out, part.n = part.p.encode(f.out, now, cfg.FrameBytes-len(f.out), ops, ops == maxFrameOps)
		ops -= part.n
		if part.n == 0 && part.p.isGone() {
			f.finished += part.p.size
			part.p = nil
		}
	}
	endFrame(f.out)
	f.want = maxFrameOps - ops
	return f.want > 0
}

// run sends queued calls and reads replies until the connection closes. If it returns errOld, nothing is in
// flight.
func (s *stream) run() error {
	for {
		if s.heard.After(s.end) {
			return errOld
		}
		if err := s.pump(); err != nil {
			return err
		}
		for last := false; !last; {
			var err error
			if last, err = s.receive(); err != nil {
				return err
			}
		}
	}
}

// receive reads one reply frame, delivers its results, and reports whether the reply is complete. A frame
// without results is a heartbeat.
func (s *stream) receive() (last bool, err error) {
	_, _ = s.r.Peek(1) // The next read reports any error.
	began := s.heard
	size, err := frameSize(s.r, s.lane.c.cfg.MaxFrame)
	if err != nil {
		return false, err
	}
	if size >= timelimit.LargeTransfer {
		s.transferring.Store(true)
		s.downloading = true
	}
	s.in, err = readFrame(s.r, s.in, s.lane.c.cfg.MaxFrame)
	s.downloading = false
	if err != nil {
		return false, err
	}
	if isGoodbye(s.in) {
		return false, errGoodbye
	}
	number, ok := s.answered()
	if !ok {
		return false, errUnexpected
	}
	if err := decodeReply(s.in, &s.rep); err != nil {
		return false, err
	}
	observe(s.lane.c.cfg.Clock, s.rep.clock, s.rep.wall)
	s.lane.c.ahead.Store(isAhead(s.rep.wall, s.lane.c.cfg.Clock.Now()))
	s.lane.c.reports.note(s.rep.cutOff, s.lane.c.age(s.heard))
	s.lane.c.noteSlow(s.rep.slow)
	if len(s.rep.results) == 0 && !s.rep.last { // A heartbeat can arrive while the request is being written.
		return false, nil
	}
	s.senders.Wait() // A sender may still be using the frame.
	if again, still := s.answered(); !still || number != again {
		return false, errUnexpected
	}
	switch n := len(s.rep.results); {
	case n > s.frame.want:
		return false, errUnexpected
	case n < s.frame.want && s.rep.last:
		return false, errMissing
	}
	s.frame.deliver(s.rep.results)
	if s.rep.last {
		s.lastReply = began // The peer also measures from the start of the frame, which matters for a large one.
		s.measure()
	}
	return s.rep.last, nil
}

// pump sends the next frame if any calls are queued. Another goroutine writes a large frame, so that the reader
// sees the peer's progress.
func (s *stream) pump() error {
	switch bytes := s.lane.next(s); {
	case bytes == 0:
		return nil
	case bytes < timelimit.LargeTransfer:
		return s.send()
	}
	s.senders.Add(1)
	s.lane.c.group.Go(s.finish)
	return nil
}

// answered closes the circuit breaker after a reply. It returns the sequence number of the frame in flight, or
// false if there is none.
func (s *stream) answered() (uint64, bool) {
	s.lane.mu.Lock()
	defer s.lane.mu.Unlock()
	if s.flight {
		s.lane.circuit.answered()
	}
	return s.watch.number, s.flight
}

// deliver copies the next results to their calls, and completes each call that has all its results.
// len(results) must not exceed f.want.
func (f *frame) deliver(results []kv.Result) {
	f.want -= len(results)
	for len(results) > 0 {
		part := &f.parts[f.at]
		n := min(len(results), part.n-part.answered)
		if n == 0 {
			f.at++
			continue
		}
		part.p.fill(part.lo+part.answered, results[:n])
		part.answered += n
		results = results[n:]
		if part.lo+part.answered == part.p.total {
			f.finished += part.p.size
			part.p.end(nil)
			part.p = nil
		}
	}
}

// Read reads from the connection on behalf of s.r. When the read deadline expires, it keeps reading unless the
// peer has stalled or the connection has been idle for too long.
func (s *stream) Read(p []byte) (int, error) {
	for {
		n, err := s.conn.Read(p)
		if n > 0 {
			s.heard = time.Now()
			if s.speaksForLane() {
				s.lane.heard.Store(s.lane.c.age(s.heard))
			}
			if s.transferring.Load() {
				s.lane.c.noteTransfer(s.heard)
			}
			if s.downloading {
				s.lane.downloaded.Store(s.lane.c.age(s.heard))
			}
			return n, nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return 0, err
		}
		if err := s.checkTimeouts(time.Now()); err != nil {
			return 0, err
		}
	}
}

// checkTimeouts handles an expired read deadline. It returns errStalled or errIdle if the connection should be
// closed, and otherwise sets the next alarm. A busy peer sends a heartbeat every quarter of its stall timeout,
// so a silent one has stalled.
func (s *stream) checkTimeouts(now time.Time) error {
	s.lane.mu.Lock()
	defer s.lane.mu.Unlock()
	if !s.flight { // The stream has probably been idle for a while, so free its buffers.
		s.in = nil
		s.rep = reply{}
		s.frame = frame{}
		end := s.lastReply.Add(maxIdle)
		if now.Before(end) && !s.retired {
			s.setAlarm(end)
			return nil
		}
		if s.role == extraConn {
			s.retired = true
			return errIdle
		}
		s.lane.stream = nil
		s.lane.running = false // The next call reconnects.
		return errIdle
	}
	silent := s.watch.asked
	if s.heard.After(silent) {
		silent = s.heard
	}
	at := earlier(silent.Add(s.lane.c.cfg.Stall), s.watch.deadline)
	if !now.Before(at) {
		return errStalled
	}
	s.setAlarm(at)
	return nil
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
