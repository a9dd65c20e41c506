// Package clientmem shares out the memory that a node holds for as long as its clients like: large
// requests until they are answered, and answers until they are read. The rule for all of it:
//
//   - What is small is free, so that most requests never ask.
//   - Who needs more waits for it.
//   - The clients of one address get half of it at most, so that one attacker does not keep all
//     others waiting.
//   - While somebody waits, clients are cut off that hold something and have neither sent nor
//     read anything to speak of for StallPatience.
//
// What clients hold between their requests is in a [Ledger] instead.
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
	// Small is how many bytes of a request or an answer are free.
	Small = 16 << 10
	// StallPatience is how long a client may stand still while others wait for what it holds.
	StallPatience = 2 * time.Second

	reliefStep = 250 * time.Millisecond
)

// Memory is what clients share. It is safe for concurrent use.
type Memory struct {
	all      *budget.Budget
	patience time.Duration
	waiting  atomic.Int64 // rooms that wait
	short    atomic.Int64 // see Shortages

	// Largest is about the values that are read for the clients.
	Largest Largest

	mu     sync.Mutex // guards byHost
	byHost map[netip.Addr]*share
}

// share is that of one address.
type share struct {
	*budget.Budget
	host  netip.Addr
	users int // rooms that belong to it
}

// Room is what a request, or a connection, has taken of a Memory. Its zero value but for Conn is
// ready to use, by one goroutine at a time.
type Room struct {
	Conn   *httpconn.Conn // whose client it is for; nil in tests
	taken  int
	failed time.Time // when it last waited in vain
	served time.Time // when it last got memory after a wait
	share  *share    // of its address; nil while nothing is taken
}

// Taken returns how many bytes the room has.
func (r *Room) Taken() int { return r.taken }

// WaitedPast reports whether the room has waited for memory that it got only after t.
func (r *Room) WaitedPast(t time.Time) bool { return r.served.After(t) }

// New returns a memory that takes its bytes from a budget. Who needs more waits for patience at
// most.
func New(all *budget.Budget, patience time.Duration) *Memory {
	return &Memory{all: all, patience: patience, byHost: map[netip.Addr]*share{}}
}

// Size returns how many bytes there are for all clients.
func (m *Memory) Size() int64 { return m.all.Size() }

// Take gives a room n bytes more, and reports whether it has them. It waits for them as long as
// ctx and the patience last; only for a moment where the room has some already, for two such could
// wait for each other. If such a room has just waited in vain, it does not wait again.
func (m *Memory) Take(ctx context.Context, r *Room, n int) bool {
	if ok := m.TryTake(r, n); ok || r.taken > 0 && time.Since(r.failed) < m.patience {
		return ok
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

// Shortages returns a counter that grows while rooms wait, and when one has waited in vain.
func (m *Memory) Shortages() int64 { return m.short.Load() }

// TryTake is Take where nobody has to wait.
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

// price returns what n bytes more are of a budget for who has taken some: who has all of it
// may hold any number.
func price(b *budget.Budget, taken, n int) int64 {
	return min(int64(taken+n), b.Size()) - min(int64(taken), b.Size())
}

func (r *Room) add(n int) {
	r.taken += n
	r.Conn.Hold(n)
}

// Free gives back all that a room has.
func (m *Memory) Free(r *Room) { m.Give(r, r.taken) }

// Give gives back n bytes of it; none where n is below 0.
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

// join gives a room the share of its client's address, where it has none.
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
	if r.share = m.byHost[host]; r.share == nil {
		r.share = &share{Budget: budget.New(max(1, m.all.Size()/2)), host: host}
		m.byHost[host] = r.share
	}
	r.share.users++
}

// leave takes the share from a room that has taken nothing of it, or nothing any more.
func (m *Memory) leave(r *Room) {
	if r.taken > 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if r.share.users--; r.share.users == 0 {
		delete(m.byHost, r.share.host)
	}
	r.share = nil
}

// Relieve cuts clients off that stand still while others wait for what they take: memory, or what
// scarce reports. It returns when ctx ends. All clients of conns have the methods of an
// httpconn.Conn.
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
