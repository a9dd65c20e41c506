package work

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxWait      = 10 * time.Second
	relieveEvery = 250 * time.Millisecond
	// stallPatience is how long a client may leave a reply unread while others need its memory.
	stallPatience = 2 * time.Second
)

// Client is a connection that can be closed to free its memory, such as an httpconn.Conn.
type Client interface {
	Stalled(since time.Time) bool
	Cut()
}

// Holder keeps the leases of a client's replies until they are sent. The zero value is ready to use.
// Its methods are safe for concurrent use, and Keep may be called on a nil Holder.
type Holder struct {
	Client Client // may be nil
	// Brief asks for ErrBusy instead of a large or slow result. A caller that has many requests in
	// progress sets it, because they could otherwise wait for each other's memory.
	Brief bool
	// MaxReply, unless it is 0, lowers the limit of a result for a caller that copies it.
	MaxReply int
	// MaxRead, unless it is 0, asks a node to leave reads undone, with peer.ErrLater, once their values have
	// about that many bytes. The operations must all be reads.
	MaxRead int
	// Queued, if set, is called when a request goes to the executor, which then accounts for its result.
	Queued func()

	stopwatch stopwatch

	count    atomic.Int32 // of leases, so that most requests take no lock
	mu       sync.Mutex   // guards what follows
	reserved int
	failed   time.Time // when Reserve last waited in vain
	leases   []*Lease
}

type holderKey struct{}

// WithHolder returns a context whose requests leave the leases of their results with h.
func WithHolder(ctx context.Context, h *Holder) context.Context {
	return context.WithValue(ctx, holderKey{}, h)
}

// HolderOf returns the holder of a context, or nil.
func HolderOf(ctx context.Context) *Holder {
	h, _ := ctx.Value(holderKey{}).(*Holder)
	return h
}

// Keep takes over a lease until Release.
func (h *Holder) Keep(l *Lease) {
	if h == nil || l == nil {
		l.Release()
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.leases = append(h.leases, l)
	h.count.Add(1)
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	l.pool.holders[h] = true
}

// Reserve makes sure that the holder has that much temporary memory, beside the leases that it keeps.
// It waits as long as ctx lasts, but only briefly if it holds anything, because two such holders could
// wait for each other. After such a wait has failed, it does not wait again for a while: a pipeline would
// otherwise keep its memory from others for a whole wait per command.
func (h *Holder) Reserve(ctx context.Context, p *Pool, bytes int) error {
	h.mu.Lock()
	more := bytes - h.reserved
	holds := len(h.leases) > 0
	failed := h.failed
	h.mu.Unlock()
	if bytes <= Free || more <= 0 {
		return nil
	}
	if capacity := p.Capacity(); bytes > capacity {
		return p.refuse(Exceeds(bytes, capacity))
	}
	l := p.Empty(p.ClassOf(bytes))
	if !l.grow(more, holds) {
		patience := maxWait
		if holds {
			patience = stallPatience
			if time.Since(failed) < maxWait {
				return p.refuse(ErrBusy)
			}
		}
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		var err error
		if l, err = p.Wait(ctx, l.class, more); err != nil {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.failed = time.Now()
			return err
		}
	}
	h.Keep(l)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reserved += more
	return nil
}

// Bytes returns the size of the leases.
func (h *Holder) Bytes() (bytes int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, l := range h.leases {
		bytes += l.Bytes()
	}
	return bytes
}

// Len returns the number of leases.
func (h *Holder) Len() int { return int(h.count.Load()) }

// Release returns all leases.
func (h *Holder) Release() { h.Truncate(0) }

// Truncate returns the leases after the first n, and ends any reservation.
func (h *Holder) Truncate(n int) {
	if h.Len() <= n {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if p := h.leases[0].pool; n == 0 {
		p.mu.Lock()
		delete(p.holders, h)
		p.mu.Unlock()
	}
	for _, l := range h.leases[n:] {
		l.Release()
	}
	h.leases = slices.Delete(h.leases, n, len(h.leases))
	h.reserved = 0
	h.count.Store(int32(n))
}

// relieve disconnects the clients that hold memory and have stopped reading.
func (p *Pool) relieve() {
	now := time.Now()
	p.mu.Lock()
	if now.Sub(p.relieved) < relieveEvery/2 {
		p.mu.Unlock()
		return
	}
	p.relieved = now
	p.grant() // the pool may have grown
	holders := slices.Collect(maps.Keys(p.holders))
	p.mu.Unlock()
	for _, h := range holders {
		if h.Client != nil && h.Client.Stalled(now.Add(-stallPatience)) {
			go h.Client.Cut() // closing a TLS connection can block
		}
	}
}
