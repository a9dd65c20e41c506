package peer

import (
	"bytes"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// place is the state of a pending call in its lane.
type place uint8

const (
	awaitingSpace place = iota // waiting for space in the queue
	inQueue                    // waiting to be sent
	inFlight                   // part of the frame in flight
)

// pending is a call in progress. The lane may read its operations and write its results only while holding mu,
// and only if gone is false. A caller that abandons the call sets gone under mu, and may then reuse the
// buffers.
type pending struct {
	ring, read uint64
	room       int // see Call.Room
	total      int // number of operations
	size       int // bytes charged against the queue's limit
	deadline   time.Time
	// overtime is how long the call may go on after its deadline, once it has been sent.
	overtime time.Duration
	lane     *lane
	place    place // guarded by the lane's mu

	// sent is the number of operations encoded into frames so far. Only the goroutine that owns the current
	// frame changes it, under mu.
	sent int

	// done is signaled once when the call completes, unless it was abandoned. After that, only the caller may
	// use the pending.
	done  chan struct{}
	timer *time.Timer // created on first use by endsWithin; used only by the caller

	// A call of a Fanout has no waiting caller. When it ends, it returns to pool, and callback runs.
	callback func(error)
	pool     *pool

	mu    sync.Mutex // guards all below
	call  *Call
	gone  bool // whether the caller has abandoned the call
	ended bool
	err   error
}

// pool recycles pending structs. An abandoned one is not recycled, because its lane may still refer to it.
type pool struct{ free sync.Pool }

func (o *pool) get(call *Call, deadline time.Time) *pending {
	p, ok := o.free.Get().(*pending)
	if !ok {
		p = &pending{done: make(chan struct{}, 1)}
	}
	p.call = call
	p.ring = call.Ring
	p.read = call.Read
	p.room = call.Room
	p.total = len(call.Ops)
	p.deadline = deadline
	p.size = callSize(call)
	return p
}

// put recycles p, and returns its call's error. p must have completed, or never have entered a lane.
func (o *pool) put(p *pending) error {
	err := p.err
	*p = pending{done: p.done, timer: p.timer}
	o.free.Put(p)
	return err
}

// endsWithin waits until the call completes, d elapses or cancel is closed. It reports whether the call
// completed.
func (p *pending) endsWithin(d time.Duration, cancel <-chan struct{}) bool {
	if p.timer == nil {
		p.timer = time.NewTimer(d)
	} else {
		p.timer.Reset(d)
	}
	defer p.timer.Stop()
	select {
	case <-p.done:
		return true
	case <-p.timer.C:
	case <-cancel:
	}
	return false
}

// leave abandons the call: no more of it will be sent, and the caller may reuse its buffers. sent reports
// whether any operation was already encoded into a frame. left is false if the call has already completed, in
// which case the caller must receive from done.
func (p *pending) leave() (sent, left bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gone = !p.ended
	return p.sent > 0, p.gone
}

// isGone reports whether the caller has abandoned the call.
func (p *pending) isGone() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.gone
}

// end completes the call with err, and notifies the caller unless it has abandoned the call.
func (p *pending) end(err error) {
	if callback := p.callback; callback != nil {
		_ = p.pool.put(p)
		callback(err)
		return
	}
	p.mu.Lock()
	notify := !p.gone && !p.ended
	p.ended = true
	p.err = err
	p.mu.Unlock()
	if notify {
		p.done <- struct{}{}
	}
}

// encode appends the call's unsent operations to dst, up to room bytes and ops operations, and returns how many
// it appended. If must is set, the first operation is appended even if it exceeds room.
func (p *pending) encode(dst []byte, now time.Time, room, ops int, must bool) ([]byte, int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.gone {
		return dst, 0
	}
	rest := p.call.Ops[p.sent:]
	n := 0
	for n < min(len(rest), ops) {
		room -= opSize(&rest[n])
		if room < 0 && (n > 0 || !must) {
			break
		}
		n++
	}
	if n > 0 {
		dst = appendCall(dst, p.deadline.Add(p.overtime).Sub(now), p.ring, p.read, p.room, rest[:n])
		p.sent += n
	}
	return dst, n
}

// fill copies results into the call's Results, starting at index lo. It clones the values, which alias the
// frame.
func (p *pending) fill(lo int, results []kv.Result) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.gone {
		return
	}
	for i := range results {
		from := &results[i]
		to := &p.call.Results[lo+i]
		*to = *from
		to.Entry.Value = bytes.Clone(from.Entry.Value)
		if entryFlags(&from.Entry) != 0 {
			to.Entry.Key = p.call.Ops[lo+i].Key
		}
	}
}
