package overload

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// sweepInterval is how often waiters are reviewed.
	sweepInterval = 100 * time.Millisecond
	// pauseThreshold is the gap between sweeps that shows that the process was paused.
	pauseThreshold = 2 * time.Second
	// Overload is reported after reportAfter, and until reportFor after its end.
	reportAfter = time.Second
	reportFor   = 2 * time.Second
)

// bound says how many calls a lane admits. Its methods are called with the lane's mutex held.
type bound interface {
	// limit returns how many calls may be in progress at present, or 0 if any number may.
	limit() int
	// latency returns how long a call will take once it is admitted.
	latency() time.Duration
	// lastSlow returns when a call's latency last showed queueing.
	lastSlow() time.Time
	// admit returns the ticket for a waiter.
	admit(now time.Time, req *Request) Ticket
	// passStalled lets a few waiters pass the calls in progress, if those are stuck.
	passStalled(now time.Time)
}

// lane queues the requests that exceed a bound.
type lane struct {
	entered, left atomic.Uint64
	// bounded is set while the bound is in effect. Only then can there be waiters.
	bounded atomic.Bool

	mu     sync.Mutex // guards what follows
	bound  bound
	queue  queue
	totals Stats
	// sweptAt is when the next sweep was scheduled, or zero if none is.
	sweptAt time.Time
	// pausedAt is when the last pause of the process was noticed.
	pausedAt time.Time
	// congestedFrom and congestedAt are the first and last time, in the latest period, that waiters were held up by slow calls.
	congestedFrom, congestedAt time.Time
}

func (l *lane) running() int {
	left := l.left.Load() // It is read first, so that the result is never negative.
	return int(l.entered.Load() - left)
}

// mustQueue reports whether a call has to pass through the queue. While clients give up, every call does, because its
// client may have left before it was read.
func (l *lane) mustQueue() bool {
	return l.queue.len() > 0 || !l.hasSpace() || l.queue.departures.areMany()
}

func (l *lane) congested() bool {
	return l.queue.len() > 0 || time.Since(l.bound.lastSlow()) < calm
}

// vacancies returns how many more new connections the lane can use. Waiters on established connections count only
// while clients leave, so that patient ones cannot lock out the others.
func (l *lane) vacancies() int {
	waiting := l.queue.len() - l.queue.patient.Len()
	if l.queue.departures.patience() == 0 {
		waiting = min(waiting, l.queue.newConnections)
	}
	limit := l.bound.limit()
	return max(0, limit-l.running()) + limit/4 + 1 - waiting
}

func (l *lane) hasSpace() bool {
	limit := l.bound.limit()
	return limit == 0 || l.running() < limit
}

// noteSlow records that a slow call has ended. That is a sign of overload if others are waiting.
func (l *lane) noteSlow(now time.Time) {
	if l.queue.len() == 0 {
		return
	}
	if now.Sub(l.congestedAt) >= reportFor+l.bound.latency() {
		l.congestedFrom = now
	}
	l.congestedAt = now
}

func (l *lane) wait(ctx context.Context, req Request) (Ticket, error) {
	w := l.enqueue(req)
	var expired <-chan time.Time
	if !w.Deadline.IsZero() {
		timer := time.NewTimer(time.Until(w.Deadline))
		defer timer.Stop()
		expired = timer.C
	}
	select {
	case <-w.done:
	case <-expired:
		l.interrupt(w, ErrExpired)
	case <-ctx.Done():
		l.interrupt(w, ctx.Err())
	}
	return w.ticket, w.err
}

func (l *lane) enqueue(req Request) *waiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	w := &waiter{Request: req, since: now, seenAt: now, done: make(chan struct{})}
	if !w.Deadline.IsZero() {
		w.Deadline = w.Deadline.Add(-min(2*l.bound.latency(), w.Deadline.Sub(now)/4))
	}
	l.totals.Delayed++
	l.queue.departures.fade(now)
	l.queue.add(w)
	l.dispatch(now)
	if l.sweptAt.IsZero() {
		l.scheduleSweep(now)
	}
	return w
}

// interrupt ends a wait before its turn, unless it has just ended.
func (l *lane) interrupt(w *waiter, cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.notePause(now)
	if w.in == nil {
		return
	}
	// A client that closed at once would never see a refusal. A flood of them must not lift the bound, though.
	expiresUnseen := w.presence == closedAtOnce && errors.Is(cause, ErrExpired)
	switch {
	case w.Required, expiresUnseen && l.running() < 2*l.bound.limit():
		l.finish(now, w, nil)
	default:
		if waited := now.Sub(w.since); w.presence != departed && waited >= briefWait {
			l.queue.departures.left++
			l.queue.departures.measure(waited)
		}
		l.finish(now, w, cause)
	}
}

// dispatch admits waiters while there is space.
func (l *lane) dispatch(now time.Time) {
	l.notePause(now)
	for l.queue.len() > 0 && l.hasSpace() {
		w := l.queue.next(now, l.bound.latency())
		from := w.in
		if w.NewConnection || now.Sub(w.since) >= briefWait || l.queue.departures.areMany() {
			l.queue.poll(now, w)
		}
		switch {
		case l.queue.review(now, w):
			l.finish(now, w, ErrAbandoned)
		case w.in == from:
			l.finish(now, w, nil)
		}
	}
}

// finish admits a waiter, or refuses it with err.
func (l *lane) finish(now time.Time, w *waiter, err error) {
	switch {
	case err == nil:
		l.queue.departures.served++
		w.ticket = l.bound.admit(now, &w.Request)
		w.ticket.waiter = w
		w.ticket.Paused = l.pausedAt.After(w.since)
	case errors.Is(err, ErrAbandoned):
		l.totals.Abandoned++
	default:
		l.totals.Refused++
	}
	l.totals.Waited += now.Sub(w.since)
	w.err = err
	l.queue.remove(w)
	close(w.done)
}

func (l *lane) notePause(now time.Time) {
	if !l.sweptAt.IsZero() && now.Sub(l.sweptAt) >= pauseThreshold {
		l.pausedAt = now
	}
}

func (l *lane) scheduleSweep(now time.Time) {
	l.sweptAt = time.Time{}
	if l.queue.len() > 0 {
		l.sweptAt = now
		time.AfterFunc(sweepInterval, l.sweep)
	}
}

// sweep looks for clients that have left, and for stuck calls.
func (l *lane) sweep() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.queue.departures.fade(now)
	for _, waiters := range l.queue.lists() {
		for e := waiters.Front(); e != nil; {
			w := waiterOf(e)
			e = e.Next()
			if l.queue.pollIsDue(now, w) {
				l.queue.poll(now, w)
			}
			if l.queue.review(now, w) {
				l.finish(now, w, ErrAbandoned)
			}
		}
	}
	if l.queue.len() > 0 {
		l.bound.passStalled(now)
	}
	l.dispatch(now)
	l.scheduleSweep(now)
}

func (l *lane) countRefusal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.totals.Refused++
}

// reportedFor returns how long overload is reported after its last sign. Slow calls give a sign only when they end.
func (l *lane) reportedFor() time.Duration {
	if l.queue.len() == 0 {
		return reportFor
	}
	return reportFor + l.bound.latency()
}

func (l *lane) addStats(s *Stats) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.congestedAt.Sub(l.congestedFrom) >= reportAfter && time.Since(l.congestedAt) < l.reportedFor() {
		s.Overloaded = true
	}
	if w := l.queue.oldest(); w != nil {
		s.Wait = max(s.Wait, time.Since(w.since))
	}
	if l.congested() {
		s.Limit += l.bound.limit()
	}
	s.Running += l.running()
	s.Waiting += l.queue.len()
	s.Admitted += l.entered.Load()
	s.Delayed += l.totals.Delayed
	s.Refused += l.totals.Refused
	s.Abandoned += l.totals.Abandoned
	s.Waited += l.totals.Waited
}
