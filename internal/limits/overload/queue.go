package overload

import (
	"container/list"
	"time"
)

// The order of the queue:
//
//  1. While clients stay, the oldest request runs first, and none is dropped.
//  2. While many leave, requests whose clients will probably leave before the reply are passed over. If more leave
//     than are served, the newest runs first.
//  3. Every other turn then belongs to required calls, and one in patientTurn to clients that have outwaited those that leave.
//  4. While many leave, a request whose client has left is dropped, unless it must run.
//  5. A client that closed its connection right after sending has not left: it never meant to wait. It counts as patient.

const (
	// A client has waited for its reply if it was still connected briefWait after its last byte.
	briefWait = 200 * time.Millisecond

	// From lateReply after its arrival, a queued call is worth a poll at its end.
	lateReply = time.Second

	patientTurn = 8
	// Beyond shortQueue waiters, only one in sampleStride is polled often.
	shortQueue   = 64
	sampleStride = 8
)

// presence is what is known about a waiter's client.
type presence uint8

const (
	connected presence = iota
	closedAtOnce
	departed
)

// waiter is a queued request.
type waiter struct {
	Request
	since time.Time
	// in is the list that holds element, or nil after the wait.
	in      *list.List
	element *list.Element

	presence presence
	// sampled is set if the connection is polled often enough to time the client's departure.
	sampled bool
	// seenAt is when the client was last seen connected, and stayed is how long after its last byte that was.
	seenAt time.Time
	stayed time.Duration

	// done is closed when ticket or err is set.
	done   chan struct{}
	ticket Ticket
	err    error
}

// moveTo appends the waiter to a list, or only removes it from its own if to is nil.
func (w *waiter) moveTo(to *list.List) {
	if w.in != nil {
		w.in.Remove(w.element)
	}
	w.in = to
	if to != nil {
		w.element = to.PushBack(w)
	}
}

func waiterOf(e *list.Element) *waiter {
	if e == nil {
		return nil
	}
	return e.Value.(*waiter)
}

// queue holds the waiters of one lane. It is not safe for concurrent use.
type queue struct {
	// A waiter starts in fresh, or in required. Rule 2 moves it to overdue, and rules 3 and 5 to patient.
	fresh, required, overdue, patient list.List

	newConnections int
	added          int
	turn           int
	departures     departures
}

func (q *queue) lists() [4]*list.List {
	return [...]*list.List{&q.required, &q.patient, &q.overdue, &q.fresh}
}

func (q *queue) len() int {
	return q.fresh.Len() + q.overdue.Len() + q.required.Len() + q.patient.Len()
}

func (q *queue) remove(w *waiter) {
	if w.NewConnection {
		q.newConnections--
	}
	w.moveTo(nil)
}

func (q *queue) add(w *waiter) {
	q.added++
	w.sampled = q.len() < shortQueue || q.added%sampleStride == 0
	if w.NewConnection {
		q.newConnections++
	}
	if w.Required {
		w.moveTo(&q.required)
	} else {
		w.moveTo(&q.fresh)
	}
}

// oldest returns the next waiter under rule 1, or nil if the queue is empty.
func (q *queue) oldest() *waiter {
	var oldest *waiter
	for _, l := range q.lists() {
		if w := waiterOf(l.Front()); w != nil && (oldest == nil || w.since.Before(oldest.since)) {
			oldest = w
		}
	}
	return oldest
}

// next returns the waiter whose turn it is, in a queue that is not empty. latency is how long its call will take.
func (q *queue) next(now time.Time, latency time.Duration) *waiter {
	patience := q.departures.patience()
	if patience == 0 {
		return q.oldest()
	}
	cutoff := min(patience*3/4, patience-2*latency)
	if q.departures.flooded() {
		cutoff = 0
	}
	for q.fresh.Len() > 0 && now.Sub(waiterOf(q.fresh.Front()).since) >= cutoff {
		waiterOf(q.fresh.Front()).moveTo(&q.overdue)
	}
	q.turn = (q.turn + 1) % patientTurn
	switch {
	case q.turn%2 == 1 && q.required.Len() > 0:
		return waiterOf(q.required.Front())
	case q.turn == 0 && q.patient.Len() > 0:
		return waiterOf(q.patient.Front())
	case q.fresh.Len() > 0:
		return waiterOf(q.fresh.Front())
	case q.overdue.Len() > 0:
		return waiterOf(q.overdue.Back())
	}
	return q.oldest()
}

// pollIsDue spaces the polls of a connection further as its wait grows. Unless it is sampled, it is polled only once
// before the time at which clients usually leave, to tell a timeout from a close right after sending.
func (q *queue) pollIsDue(now time.Time, w *waiter) bool {
	age := now.Sub(w.since)
	if !w.sampled && age < q.departures.patience()*9/8 {
		return age >= briefWait && w.stayed < briefWait
	}
	return now.Sub(w.seenAt) >= max(sweepInterval, age/3)
}

// poll updates a waiter's presence. It costs a system call.
func (q *queue) poll(now time.Time, w *waiter) {
	if w.MustRun || w.presence != connected {
		return
	}
	switch state := w.Client(); {
	case !state.HungUp:
		w.seenAt = now
		w.stayed = state.Waited
	case max(w.stayed, stayOf(state)) < briefWait:
		w.presence = closedAtOnce
	default:
		if uncertainty := now.Sub(w.seenAt); w.sampled || q.departures.patience() == 0 {
			q.departures.measure(now.Sub(w.since) - uncertainty/2)
		}
		w.presence = departed
		q.departures.left++
	}
}

// noteEnd counts a client that has left while its call ran. Otherwise the queue would keep its order while every reply
// comes too late, until the wait alone exceeds the clients' timeout. w is nil if the call was not queued.
func (q *queue) noteEnd(now time.Time, w *waiter) {
	if w == nil || w.presence != connected || now.Sub(w.since) < lateReply {
		return
	}
	q.poll(now, w)
	if w.presence == departed {
		q.departures.served = max(0, q.departures.served-1)
	}
}

// review applies rules 3 to 5 to a waiter, and reports whether to drop it.
func (q *queue) review(now time.Time, w *waiter) (drop bool) {
	patience := q.departures.patience()
	if patience == 0 {
		return false
	}
	if w.presence == departed {
		return true
	}
	isPatient := w.presence == closedAtOnce || now.Sub(w.since) > max(2*patience, time.Second)
	if isPatient && !w.Required && w.in != &q.patient {
		w.moveTo(&q.patient)
	}
	return false
}
