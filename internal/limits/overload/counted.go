package overload

import (
	"sync/atomic"
	"time"
)

// A lane without a bound measures one call in sparseStride, if that leaves enough samples.
const sparseStride = 32

// countedLane admits one kind of request by the number of calls. Without a bound, a call that is not measured only
// increments two counters.
type countedLane struct {
	lane
	// sparse is set while there are so many calls that only some are measured.
	sparse atomic.Bool
	// limiter is guarded by the lane's mutex.
	limiter limiter
}

func (l *countedLane) tryEnter() Ticket {
	if !l.bounded.Load() {
		return l.enterUnbounded()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.congested() {
		l.limiter.limit = 0
		l.bounded.Store(false)
		return l.enter()
	}
	if l.mustQueue() {
		return Ticket{}
	}
	return l.enter()
}

func (l *countedLane) enterUnbounded() Ticket {
	ticket := l.enter()
	if ticket.running >= manyCalls { // Only measured calls have this count.
		l.mu.Lock()
		defer l.mu.Unlock()
		l.limiter.checkPileUp(ticket.began, ticket.running, l.left.Load())
		l.bounded.Store(l.limiter.limit > 0)
	}
	return ticket
}

func (l *countedLane) enter() Ticket {
	if l.entered.Add(1)%sparseStride != 0 && l.sparse.Load() {
		return Ticket{counted: l}
	}
	return Ticket{counted: l, began: time.Now(), running: l.running()}
}

func (l *countedLane) leave(t *Ticket, measure bool) {
	l.left.Add(1)
	measure = measure && !t.began.IsZero()
	if !measure && !l.bounded.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.queue.departures.fade(now)
	l.queue.noteEnd(now, t.waiter)
	if measure {
		l.observe(now, t)
	}
	l.dispatch(now)
}

func (l *countedLane) observe(now time.Time, call *Ticket) {
	density, ended := l.limiter.observe(now, call, l.running(), l.queue.departures.allowedLatency())
	if !ended {
		return
	}
	if l.sparse.Load() {
		density *= sparseStride
	}
	l.bounded.Store(l.limiter.limit > 0)
	l.sparse.Store(l.limiter.limit == 0 && density >= minSamples*sparseStride)
	if l.limiter.slowAt.Equal(now) {
		l.noteSlow(now)
	}
}

// The remaining methods implement bound.

func (l *countedLane) limit() int                       { return l.limiter.limit }
func (l *countedLane) latency() time.Duration           { return l.limiter.last.latency }
func (l *countedLane) lastSlow() time.Time              { return l.limiter.slowAt }
func (l *countedLane) admit(time.Time, *Request) Ticket { return l.enter() }

func (l *countedLane) passStalled(now time.Time) {
	if l.limiter.stalled(now, l.running()) {
		l.limiter.probe(now, l.running())
	}
}
