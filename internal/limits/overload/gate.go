// Package overload bounds the work that a node has in progress for its clients, and decides which waiting request
// runs next. docs/design/overload.md gives the reasons.
//
//   - limit.go derives the bound from the latency of successful calls. There is none until they are slow.
//   - queue.go orders the requests that wait, and drops those whose clients have left. departures.go counts those.
//   - lane.go joins the two for one kind of request.
//   - listener.go and pending.go keep new connections from using up the CPU. probe.go lets health checks through.
package overload

import (
	"context"
	"errors"
	"math"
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
	lanes    [kinds]lane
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
	g := &Gate{capacity: int64(capacity)}
	for i := range g.lanes {
		g.lanes[i].limiter.outage = outage
		g.lanes[i].limiter.maxDelay = usualDelay
	}
	g.lanes[Transaction].limiter.maxDelay = maxBatchDelay
	g.lanes[Script].limiter.maxDelay = maxBatchDelay
	return g
}

// Request describes a call that has to wait.
type Request struct {
	Kind Kind
	// Client returns the state of the client's connection. It is called from any goroutine, and must not block.
	Client func() socket.State
	// Deadline ends the wait, unless it is zero. While calls are slow, the wait ends a little earlier.
	Deadline time.Time
	// Required is set if the call must not be refused while its client waits, for example because it continues a
	// pipeline. It is admitted at its deadline at the latest.
	Required bool
	// MustRun is set if the call is not dropped when its client leaves.
	MustRun bool
	// NewConnection is set if the client has only just connected.
	NewConnection bool
}

// Ticket is the permission for one call. The zero Ticket holds nothing.
type Ticket struct {
	lane *lane
	// began is zero unless the call is measured, and running counts the calls then in progress, including this one.
	began   time.Time
	running int
	// Paused is set if the process did not run for a while during the wait.
	Paused bool
}

// Held reports whether the ticket has yet to be released.
func (t *Ticket) Held() bool { return t.lane != nil }

// Release ends the call, if the ticket is held. measure is false if the call's duration says nothing about the
// load, as after a failure.
func (t *Ticket) Release(measure bool) {
	if t.Held() {
		t.lane.leave(t, measure)
		t.lane = nil
	}
}

// TryEnter returns a ticket, or the zero Ticket if the call has to wait.
func (g *Gate) TryEnter(kind Kind) Ticket { return g.lanes[kind].tryEnter() }

// Wait blocks until the request may run. Its error is one of this package, or that of ctx.
func (g *Gate) Wait(ctx context.Context, req Request) (Ticket, error) {
	waiting := g.waiting.Add(1)
	defer g.waiting.Add(-1)
	l := &g.lanes[req.Kind]
	if waiting > g.capacity && !req.Required {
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
		least = min(least, l.vacancies())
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
	for i := range g.lanes {
		l := &g.lanes[i]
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
	for i := range g.lanes {
		g.lanes[i].addStats(&stats)
	}
	return stats
}
