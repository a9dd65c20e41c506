// Package clientmem limits the memory whose lifetime depends on clients: large requests until they are answered,
// and responses until they are read. The rules are:
//
//   - Small buffers are not counted, so most requests reserve nothing.
//   - A request that needs more waits until it is available.
//   - The clients at one IP address get at most half of the total, so that one attacker cannot block all others.
//   - While any request is waiting, clients that hold memory and have made almost no progress for StallPatience
//     are disconnected.
//
// Memory that clients hold between requests is tracked in a [Ledger] instead.
package clientmem

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/network/socket"
)

const (
	// Small is the size, in bytes, up to which a request or response needs no reservation.
	Small = 16 << 10
	// StallPatience is how long a client may make no progress while others wait for the resources that it holds.
	StallPatience = 2 * time.Second

	reliefStep = 250 * time.Millisecond
)

// Memory is a budget shared among clients. It is safe for concurrent use.
type Memory struct {
	all      *budget.Budget
	patience time.Duration
	waiting  atomic.Int64 // calls of Take that are waiting
	short    atomic.Int64 // see Shortages

	// Largest tracks the size of the values recently read for clients.
	Largest Largest

	mu     sync.Mutex // guards byHost
	byHost map[netip.Addr]*share
}

// share is the budget for the clients at one IP address.
type share struct {
	*budget.Budget
	host  netip.Addr
	users int // the number of Rooms that use it
}

// Room is the reservation of one request or connection in a Memory. Only Conn needs to be set before use. It is
// not safe for concurrent use.
type Room struct {
	Conn   *httpconn.Conn // the client's connection; may be nil
	taken  int
	failed time.Time // when a wait for memory last failed
	served time.Time // when a wait for memory last succeeded
	share  *share    // the budget of the client's address; nil while nothing is reserved
}

// Taken returns the number of bytes reserved.
func (r *Room) Taken() int { return r.taken }

// WaitedPast reports whether a successful wait for memory ended after t.
func (r *Room) WaitedPast(t time.Time) bool { return r.served.After(t) }

// New returns a Memory that draws on the budget all. patience is the longest that Take waits.
func New(all *budget.Budget, patience time.Duration) *Memory {
	return &Memory{all: all, patience: patience, byHost: map[netip.Addr]*share{}}
}

// Size returns the total capacity in bytes.
func (m *Memory) Size() int64 { return m.all.Size() }

// Take reserves n more bytes for r, and reports whether it succeeded. It waits until ctx is done or the time
// limit passed to New expires. If r already holds memory, it waits at most StallPatience, because two such
// callers could deadlock, and it does not wait at all if its last wait has just failed.
func (m *Memory) Take(ctx context.Context, r *Room, n int) bool {
	if m.TryTake(r, n) {
		return true
	}
	if r.taken > 0 && time.Since(r.failed) < m.patience {
		return false
	}
	r.Conn.Queue(true)
	defer r.Conn.Queue(false)
	m.waiting.Add(1)
	defer m.waiting.Add(-1)
	patience := m.patience
	if r.taken > 0 {
		patience = min(patience, StallPatience)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	ok := m.take(r, n, func(b *budget.Budget, n int64) bool { return b.Acquire(ctx, n) == nil })
	if !ok {
		r.failed = time.Now()
		m.short.Add(1)
		return false
	}
	r.served = time.Now()
	return true
}

// Shortages returns a counter that increases while requests wait for memory, and whenever a wait fails.
func (m *Memory) Shortages() int64 { return m.short.Load() }

// TryTake reserves n more bytes for r without waiting, and reports whether it succeeded.
func (m *Memory) TryTake(r *Room, n int) bool { return m.take(r, n, (*budget.Budget).TryAcquire) }

func (m *Memory) take(r *Room, n int, acquire func(*budget.Budget, int64) bool) bool {
	m.join(r)
	defer m.leave(r)
	own := price(r.share.Budget, r.taken, n)
	if !acquire(r.share.Budget, own) {
		return false
	}
	if !acquire(m.all, price(m.all, r.taken, n)) {
		r.share.Release(own)
		return false
	}
	r.add(n)
	return true
}

// price returns how much to charge to b when a reservation of taken bytes grows by n. The total charge is capped
// at b's size, so a reservation that holds the whole budget can grow freely.
func price(b *budget.Budget, taken, n int) int64 {
	return min(int64(taken+n), b.Size()) - min(int64(taken), b.Size())
}

func (r *Room) add(n int) {
	r.taken += n
	r.Conn.Hold(n)
}

// Free releases all of r's memory.
func (m *Memory) Free(r *Room) { m.Give(r, r.taken) }

// Give releases n bytes of r's memory. It does nothing unless n is positive.
func (m *Memory) Give(r *Room, n int) {
	if n <= 0 {
		return
	}
	if invariant.Enabled && n > r.taken {
		invariant.Violated("a client returns only the memory that it has taken", "it returns %d of %d bytes", n, r.taken)
	}
	r.add(-n)
	m.all.Release(price(m.all, r.taken, n))
	r.share.Release(price(r.share.Budget, r.taken, n))
	m.leave(r)
}

// join attaches r to the budget of its client's address, unless it is already attached.
func (m *Memory) join(r *Room) {
	if r.share != nil {
		return
	}
	var host netip.Addr
	if r.Conn != nil {
		host = socket.Host(r.Conn)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	r.share = m.byHost[host]
	if r.share == nil {
		r.share = &share{Budget: budget.New(max(1, m.all.Size()/2)), host: host}
		m.byHost[host] = r.share
	}
	r.share.users++
}

// leave detaches r from its address's budget if r holds no memory, and deletes a budget that has no users left.
func (m *Memory) leave(r *Room) {
	if r.taken > 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	r.share.users--
	if r.share.users == 0 {
		delete(m.byHost, r.share.host)
	}
	r.share = nil
}

// Relieve disconnects stalled clients whenever requests are waiting for memory, or scarce reports that another
// resource is exhausted. It runs until ctx is done. Every connection in conns must have the Stalled and Cut
// methods of httpconn.Conn.
func (m *Memory) Relieve(ctx context.Context, conns *socket.ConnLimit, scarce func() bool) {
	for range sleep.Ticks(ctx, reliefStep) {
		m.Largest.fade()
		waiting := m.waiting.Load()
		m.short.Add(waiting)
		if waiting > 0 || scarce() {
			cutStalled(conns)
		}
	}
}

func cutStalled(conns *socket.ConnLimit) {
	since := time.Now().Add(-StallPatience)
	for conn := range conns.All() {
		if c := conn.(interface {
			Stalled(since time.Time) bool
			Cut()
		}); c.Stalled(since) {
			c.Cut()
		}
	}
}
