// Package overload bounds the work that a node has in progress for its clients, and decides which waiting request
// runs next. docs/design/overload.md gives the reasons.
//
//   - limit.go derives the bound from the latency of successful calls. There is none until they are slow.
//   - queue.go orders the requests that wait, and drops those whose clients have left. departures.go counts those.
//   - lane.go joins a bound and a queue. counted.go has the lane of each kind of request.
//   - weighted.go has the lanes that admit calls to executors by their keys and bytes.
//   - listener.go and pending.go keep new connections from using up the CPU. probe.go lets health checks through.
package overload

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// The reasons for which [Gate.Wait] refuses a request.
var (
	ErrAbandoned = errors.New("the client disconnected while its request was queued")
	ErrExpired   = errors.New("the request was queued for most of its timeout")
	ErrFull      = errors.New("too many requests are queued")
)

// Kind is a class of requests with its own bound, so that a saturated disk or executor delays only its users.
type Kind uint8

// The kinds.
const (
	Read Kind = iota
	Write
	Transaction
	Script
	kinds
)

// Gate admits the requests of one node. It is safe for concurrent use.
type Gate struct {
	counted [kinds]countedLane
	// weighted has a *weightedLane for each laneID that was used.
	weighted sync.Map
	// lanes lists all lanes. It is replaced whole, while adding is held.
	lanes  atomic.Pointer[[]*lane]
	adding sync.Mutex

	outage   func() bool
	capacity int64
	waiting  atomic.Int64
	// pending counts the connections in the queues of all listeners, and dropped those that were closed there.
	pending atomic.Int64
	dropped atomic.Uint64
	// queueing is the latest period in which a listener had a queue and the process was not paused. It may be nil.
	queueing atomic.Pointer[period]
	// delayedAt is when one of those queues last had a long wait or was flooded, in Unix nanoseconds.
	delayedAt atomic.Int64
}

type period struct{ from, to time.Time }

// New returns a gate that refuses new requests while capacity requests are waiting. outage reports whether
// some keys may have no quorum, and must not block.
func New(capacity int, outage func() bool) *Gate {
	g := &Gate{outage: outage, capacity: int64(capacity)}
	var lanes []*lane
	for i := range g.counted {
		l := &g.counted[i]
		l.bound = l
		l.limiter.outage = outage
		l.limiter.maxDelay = usualDelay
		lanes = append(lanes, &l.lane)
	}
	g.lanes.Store(&lanes)
	g.counted[Transaction].limiter.maxDelay = maxBatchDelay
	g.counted[Script].limiter.maxDelay = maxBatchDelay
	return g
}

// laneFor returns the lane of a weighed call, which it creates on first use.
func (g *Gate) laneFor(w *Work) *weightedLane {
	id := w.laneID()
	if l, found := g.weighted.Load(id); found {
		return l.(*weightedLane)
	}
	g.adding.Lock()
	defer g.adding.Unlock()
	l := newWeightedLane(g.outage)
	if other, found := g.weighted.LoadOrStore(id, l); found {
		return other.(*weightedLane)
	}
	g.lanes.Store(new(append(slices.Clip(*g.lanes.Load()), &l.lane)))
	return l
}

// Request describes a call that has to wait.
type Request struct {
	Kind Kind
	// Work, unless it is nil, describes a weighed call, and replaces Kind.
	Work *Work
	// Client returns the state of the client's connection. It is called from any goroutine, and must not block.
	Client func() socket.State
	// Deadline ends the wait, unless it is zero. While calls are slow, the wait ends a little earlier.
	Deadline time.Time
	// Required is set if the call must not be refused while its client waits, for example because it continues a
	// pipeline. It is admitted at its deadline at the latest.
	Required bool
	// HadTurn is set if the call has given up a ticket for this wait. A full queue does not refuse it.
	HadTurn bool
	// MustRun is set if the call is not dropped when its client leaves.
	MustRun bool
	// NewConnection is set if the client has only just connected.
	NewConnection bool
}

// Ticket is the permission for one call. The zero Ticket holds nothing.
type Ticket struct {
	// One of these is its lane.
	counted  *countedLane
	weighted *weightedLane
	// began is zero unless the call is measured. running counts the calls then in progress, including this one.
	began   time.Time
	running int
	// A weighed call has a weight instead, an ID, and the number of the round in which it began.
	weight int
	id     uint64
	round  uint64
	// waiter is nil unless the call was queued.
	waiter *waiter
	// Paused is set if the process did not run for a while during the wait.
	Paused bool
}

// Held reports whether the ticket has yet to be released.
func (t *Ticket) Held() bool { return t.counted != nil || t.weighted != nil }

// Weighed reports whether the ticket is held for a weighed call.
func (t *Ticket) Weighed() bool { return t.weighted != nil }

// Release ends the call, if the ticket is held. measure is false if the call's duration says nothing about the
// load, as after a failure.
func (t *Ticket) Release(measure bool) {
	switch {
	case t.counted != nil:
		t.counted.leave(t, measure)
		t.counted = nil
	case t.weighted != nil:
		t.weighted.leave(t, measure)
		t.weighted = nil
	}
}

// TryEnter returns a ticket, or the zero Ticket if the call has to wait.
func (g *Gate) TryEnter(kind Kind) Ticket { return g.counted[kind].tryEnter() }

// TryEnterWeighed is TryEnter for a call that is [Work.Weighed].
func (g *Gate) TryEnterWeighed(w *Work) Ticket { return g.laneFor(w).tryEnter(w) }

// Wait blocks until the request may run. Its error is one of this package, or that of ctx.
func (g *Gate) Wait(ctx context.Context, req Request) (Ticket, error) {
	waiting := g.waiting.Add(1)
	defer g.waiting.Add(-1)
	l := &g.counted[req.Kind].lane
	if req.Work != nil {
		l = &g.laneFor(req.Work).lane
	}
	if waiting > g.capacity && !req.Required && !req.HadTurn {
		l.countRefusal()
		return Ticket{}, ErrFull
	}
	return l.wait(ctx, req)
}

// Congested reports whether calls have been slow under load in the last few seconds.
func (g *Gate) Congested() bool {
	for range g.congestedLanes {
		return true
	}
	return g.pending.Load() > 0
}

// ExplainsDelay reports whether the input of a client that has hung up is still unread because of overload, so that
// the gate decides whether it runs. A pause of the process explains nothing, unless the client closed at once and
// the gate is congested.
func (g *Gate) ExplainsDelay(client socket.State) bool {
	if client.ClosedAtOnce && g.Congested() {
		return true
	}
	p := g.queueing.Load()
	if p == nil || client.Stayed == 0 || time.Since(p.to) >= pauseThreshold {
		return false
	}
	sinceHangUp := client.Waited - client.Stayed
	return sinceHangUp <= time.Since(p.from)
}

// noteQueueing records that a listener has a queue.
func (g *Gate) noteQueueing(now time.Time) {
	next := &period{from: now, to: now}
	if p := g.queueing.Load(); p != nil && now.Sub(p.to) < pauseThreshold {
		next.from = p.from
	}
	g.queueing.Store(next)
}

// vacancies returns how many new connections may be opened before they only make a queue longer.
func (g *Gate) vacancies() int {
	least := math.MaxInt
	for l := range g.congestedLanes {
		// A weighted lane has the calls of few clients. While those stay, they must not keep others from connecting.
		if _, weighted := l.bound.(*weightedLane); !weighted || l.queue.departures.areMany() {
			least = min(least, l.vacancies())
		}
	}
	return least
}

// countDropped records a pending connection whose client left after some time. Its kind of request is unknown.
func (g *Gate) countDropped(stayed time.Duration) {
	g.pending.Add(-1)
	g.dropped.Add(1)
	for l := range g.congestedLanes {
		l.queue.departures.left++
		l.queue.departures.measure(stayed)
	}
}

// congestedLanes yields each congested lane with its mutex held.
func (g *Gate) congestedLanes(yield func(*lane) bool) {
	for _, l := range *g.lanes.Load() {
		if !l.bounded.Load() {
			continue
		}
		l.mu.Lock()
		more := !l.congested() || yield(l)
		l.mu.Unlock()
		if !more {
			return
		}
	}
}

// Stats describes a gate.
type Stats struct {
	// Overloaded is set once requests have been queued behind slow, successful calls for a second.
	Overloaded bool
	// DelaysConnections is set while new connections wait for a second or more, or many clients leave while theirs wait.
	DelaysConnections bool
	// Running counts calls, and Waiting also pending connections.
	// Limit is the sum of the bounds in effect, or 0 if there are none.
	Running, Waiting, Limit int
	// Wait is the age of the oldest waiting call.
	Wait time.Duration

	// These are totals. Delayed counts the calls that were queued, and Waited is the time that they spent there.
	Admitted, Delayed, Refused, Abandoned uint64
	Waited                                time.Duration
}

// Stats returns the gate's current state and totals.
func (g *Gate) Stats() Stats {
	stats := Stats{Waiting: int(g.pending.Load()), Abandoned: g.dropped.Load()}
	sinceDelay := time.Since(time.Unix(0, g.delayedAt.Load())).Abs()
	stats.Overloaded = sinceDelay < reportFor
	stats.DelaysConnections = sinceDelay < time.Second
	for _, l := range *g.lanes.Load() {
		l.addStats(&stats)
	}
	return stats
}
