// Package work bounds the memory and CPU of requests whose cost shows only while they run: scripts,
// transactions, and commands with large replies. A node has one [Pool] for all of them.
//
//   - A [Lease] is memory taken from the pool. A request that needs more than the pool can ever give
//     fails with ErrTooLarge, and one that waits in vain with ErrBusy.
//   - Large leases cannot take the last eighth, so small requests pass while large ones wait.
//   - A [Task] never waits while it holds memory. If it cannot grow, it starts again once it can.
//   - A [Holder] keeps a client's replies until they are sent. While others wait, a client that does
//     not read is disconnected.
package work

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
)

// Free is how many bytes a request may hold without a lease. The number of connections bounds the sum.
const Free = 32 << 10

var (
	// ErrTooLarge is matched by the error for a request that needs more than [Pool.Capacity].
	ErrTooLarge = errors.New("not enough memory")
	// ErrBusy is returned if other requests hold the memory that is needed.
	ErrBusy = errors.New("other requests are using the node's memory for scripts, transactions and large replies; retry later")
)

// Exceeds returns the error for a request that needs more memory than a node has for one.
func Exceeds(need, capacity int) error {
	return fmt.Errorf("%w: the request needs at least %s, and the node's limit for one request is %s; "+
		"ask for less at once, such as a smaller range, or give the nodes more memory",
		ErrTooLarge, humanize.IBytes(uint64(need)), humanize.IBytes(uint64(capacity)))
}

// Class selects the queue and the limit of a lease.
type Class uint8

const (
	// Small leases may use all of a pool.
	Small Class = iota
	// Large leases together may use its capacity.
	Large
)

// Pool is a node's memory and CPU for expensive requests. It is safe for concurrent use.
type Pool struct {
	size    func() int
	cpu     scheduler
	cpuUsed func() time.Duration // may be nil; see MeasureCPU

	mu       sync.Mutex // guards what follows, and the leases
	used     [2]int     // by class
	peak     int        // of the sum of used, since TakePeak
	pinned   int        // of the large leases, those that waiting may not free; see Pin
	waiting  [2][]*waiter
	holders  map[*Holder]bool // with leases
	relieved time.Time
	refused  int64
	waited   time.Duration // by all waiters, up to accrued
	accrued  time.Time
}

type waiter struct {
	bytes   int
	granted chan struct{}
}

// NewPool returns a pool whose size in bytes may change. size must be quick and safe for concurrent use.
func NewPool(size func() int) *Pool {
	return &Pool{size: size, cpu: newScheduler(), holders: map[*Holder]bool{}}
}

// Fixed returns a pool of a constant size.
func Fixed(bytes int) *Pool { return NewPool(func() int { return bytes }) }

func capacityOf(size int) int { return size - size/8 }

// Capacity returns how many bytes one request may use.
func (p *Pool) Capacity() int { return capacityOf(p.size()) }

// SmallBytes returns the size up to which a request counts as small.
func (p *Pool) SmallBytes() int { return min(p.size()/16, 8<<20) }

// ClassOf returns the class for a lease of a size.
func (p *Pool) ClassOf(bytes int) Class {
	if bytes <= p.SmallBytes() {
		return Small
	}
	return Large
}

// Stats describes a pool.
type Stats struct {
	Size, Used int   // in bytes
	Waiting    int   // requests
	Refused    int64 // requests, since the start
	// Waited is the sum of all waits since the start, including those in progress.
	Waited time.Duration
}

// Stats returns the current figures.
func (p *Pool) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.accrue()
	return Stats{p.size(), p.used[Small] + p.used[Large], len(p.waiting[Small]) + len(p.waiting[Large]), p.refused, p.waited}
}

// TakePeak returns the most bytes that were leased at once since its last call.
func (p *Pool) TakePeak() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	peak := p.peak
	p.peak = p.used[Small] + p.used[Large]
	return peak
}

// use adds bytes to a class, or returns them if they are negative. The caller holds mu.
func (p *Pool) use(c Class, bytes int) {
	p.used[c] += bytes
	if invariant.Enabled && p.used[c] < 0 {
		invariant.Violated("a pool gets back only what was leased", "returning %d bytes leaves %d in class %d", -bytes, p.used[c], c)
	}
	p.peak = max(p.peak, p.used[Small]+p.used[Large])
}

// accrue updates waited. The caller holds mu, and calls it before it adds or removes a waiter.
func (p *Pool) accrue() {
	now := time.Now()
	p.waited += time.Duration(len(p.waiting[Small])+len(p.waiting[Large])) * now.Sub(p.accrued)
	p.accrued = now
}

func (p *Pool) refuse(err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refused++
	return err
}

// fits reports whether a class has space. The caller holds mu.
func (p *Pool) fits(c Class, bytes int) bool {
	size := p.size()
	return p.used[Small]+p.used[Large]+bytes <= size && (c == Small || p.used[Large]+bytes <= capacityOf(size))
}

// next returns the index of the first waiter of a class that pinned leases leave space for, or -1.
// The caller holds mu.
func (p *Pool) next(c Class) int {
	return slices.IndexFunc(p.waiting[c], func(w *waiter) bool { return c == Small || w.bytes+p.pinned <= p.Capacity() })
}

// grant serves the waiters that fit, in order. The caller holds mu.
func (p *Pool) grant() {
	for _, c := range [...]Class{Small, Large} {
		for at := p.next(c); at >= 0 && p.fits(c, p.waiting[c][at].bytes); at = p.next(c) {
			p.accrue()
			w := p.waiting[c][at]
			p.waiting[c] = slices.Delete(p.waiting[c], at, at+1)
			p.use(c, w.bytes)
			close(w.granted)
		}
	}
}

// unpinned returns the most that a waiter can get while the pinned leases last.
func (p *Pool) unpinned() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.Capacity() - p.pinned
}

// Try returns a lease, or nil if it would have to wait.
func (p *Pool) Try(c Class, bytes int) *Lease {
	if l := p.Empty(c); l.TryGrow(bytes) {
		return l
	}
	return nil
}

// Admit returns a pinned lease for memory that is already in use, ahead of any waiters, or ErrTooLarge or ErrBusy.
func (p *Pool) Admit(bytes int) (*Lease, error) {
	if capacity := p.Capacity(); bytes > capacity {
		return nil, p.refuse(Exceeds(bytes, capacity))
	}
	l := p.Empty(p.ClassOf(bytes))
	if !l.grow(bytes, true) {
		return nil, p.refuse(ErrBusy)
	}
	l.Pin()
	return l, nil
}

// Wait returns a lease once it is the caller's turn. It fails with ErrTooLarge, or with ErrBusy when ctx ends.
func (p *Pool) Wait(ctx context.Context, c Class, bytes int) (*Lease, error) {
	w := &waiter{bytes, make(chan struct{})}
	began := time.Now()
	defer func() { HolderOf(ctx).Spend(Times{Memory: time.Since(began)}) }()
	p.mu.Lock()
	p.accrue()
	p.waiting[c] = append(p.waiting[c], w)
	p.grant()
	p.mu.Unlock()
	tick := time.NewTicker(relieveEvery)
	defer tick.Stop()
	for ctx.Err() == nil && bytes <= p.Capacity() {
		select {
		case <-w.granted:
			return &Lease{pool: p, class: c, bytes: bytes, owners: 1}, nil
		case <-ctx.Done():
		case <-tick.C:
			p.relieve()
		}
	}
	p.mu.Lock()
	if at := slices.Index(p.waiting[c], w); at >= 0 {
		p.accrue()
		p.waiting[c] = slices.Delete(p.waiting[c], at, at+1)
	} else {
		p.use(c, -bytes)
	}
	p.grant()
	p.mu.Unlock()
	if capacity := p.Capacity(); bytes > capacity {
		return nil, p.refuse(Exceeds(bytes, capacity))
	}
	return nil, p.refuse(ErrBusy)
}

// Lease is memory taken from a pool. It is safe for concurrent use, and a nil Lease holds nothing.
type Lease struct {
	pool          *Pool
	class         Class
	bytes, owners int
	pinned        bool
}

// Empty returns a lease of no bytes.
func (p *Pool) Empty(c Class) *Lease { return &Lease{pool: p, class: c, owners: 1} }

// Force returns a lease for memory that is already in use, even if that overdraws the pool.
func (p *Pool) Force(bytes int) *Lease {
	l := p.Empty(p.ClassOf(bytes))
	l.Set(bytes)
	return l
}

// TryGrow raises a lease to a size without waiting, and reports whether it has that size. An empty
// lease does not overtake waiters.
func (l *Lease) TryGrow(bytes int) bool { return l.grow(bytes, false) }

func (l *Lease) grow(bytes int, overtake bool) bool {
	p := l.pool
	p.mu.Lock()
	more := bytes - l.bytes
	ok := more <= 0
	if !ok {
		hasTurn := overtake || l.bytes > 0 || p.next(l.class) < 0
		ok = hasTurn && p.fits(l.class, more)
	}
	if ok && more > 0 {
		l.resize(bytes)
	}
	p.mu.Unlock()
	if !ok {
		p.relieve()
	}
	return ok
}

// Set changes a lease's size, even if that overdraws the pool.
func (l *Lease) Set(bytes int) {
	if l != nil {
		l.pool.mu.Lock()
		defer l.pool.mu.Unlock()
		l.set(bytes)
	}
}

func (l *Lease) set(bytes int) {
	l.resize(bytes)
	l.pool.grant()
}

func (l *Lease) resize(bytes int) {
	if invariant.Enabled && l.owners <= 0 && bytes != 0 {
		invariant.Violated("a released lease holds no memory", "it is resized to %d bytes", bytes)
	}
	l.pool.use(l.class, bytes-l.bytes)
	if l.pinned {
		l.pool.pinned += bytes - l.bytes
	}
	l.bytes = bytes
}

// Pin marks a lease that may last long, or whose owner may wait for more. A waiter that cannot fit
// beside such leases does not hold up those behind it.
func (l *Lease) Pin() {
	if l == nil || l.class == Small {
		return
	}
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	if !l.pinned {
		l.pinned = true
		l.pool.pinned += l.bytes
		l.pool.grant()
	}
}

// Bytes returns the lease's size.
func (l *Lease) Bytes() int {
	if l == nil {
		return 0
	}
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	return l.bytes
}

// Share adds an owner, who must also call Release. It returns l.
func (l *Lease) Share() *Lease {
	if l != nil {
		l.pool.mu.Lock()
		defer l.pool.mu.Unlock()
		if invariant.Enabled && l.owners <= 0 {
			invariant.Violated("a released lease gets no new owner", "it is of class %d", l.class)
		}
		l.owners++
	}
	return l
}

// TryShare is like Share for a lease that its owners may release at any time. It returns nil if they have.
func (l *Lease) TryShare() *Lease {
	if l == nil {
		return nil
	}
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	if l.owners <= 0 {
		return nil
	}
	l.owners++
	return l
}

// Release returns the memory once all owners have called it.
func (l *Lease) Release() {
	if l == nil {
		return
	}
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	if invariant.Enabled && l.owners <= 0 {
		invariant.Violated("each owner releases a lease once", "a lease of class %d has no owner left", l.class)
	}
	l.owners--
	if l.owners <= 0 {
		l.set(0)
	}
}
