package clientmem

import (
	"sync"

	"github.com/thunderdb/thunderdb/internal/limits/work"
)

// Use is a kind of memory that clients hold between their requests.
type Use uint8

const (
	// Subscriptions are channels, patterns and the prefixes of broadcast tracking.
	Subscriptions Use = iota
	// TrackedKeys are the keys that caching clients have read.
	TrackedKeys
	// Messages are Pub/Sub messages and invalidations until they are sent.
	Messages
	// WatchEvents are the changes that watchers have yet to receive.
	WatchEvents
	// WatchKeys are the keys in their queues.
	WatchKeys

	uses
)

// leaseStep is the granularity of a ledger's lease, so that most changes do not lock the pool.
const leaseStep = 64 << 10

// Ledger accounts for the memory that a node's clients hold between their requests. It charges that memory
// to the work pool, outside of the pool's reserve for small requests, and never to request memory. Each use
// is limited to a share of the pool's capacity. A Ledger never waits, and is safe for concurrent use.
type Ledger struct {
	pool  *work.Pool
	lease *work.Lease

	mu       sync.Mutex // guards what follows
	held     [uses]int
	leased   int
	refusals int64
}

// NewLedger returns a ledger that charges a pool.
func NewLedger(pool *work.Pool) *Ledger {
	lease := pool.Empty(work.Large)
	lease.Pin()
	return &Ledger{pool: pool, lease: lease}
}

// Limit returns how many bytes a use may hold. Tracked keys also count against the limit of subscriptions.
func (l *Ledger) Limit(u Use) int {
	switch capacity := l.pool.Capacity(); u {
	case Subscriptions:
		return capacity / 2
	case TrackedKeys:
		return capacity / 3
	case WatchKeys:
		return capacity / 8
	default:
		return capacity / 4
	}
}

// Held returns how many bytes a use holds.
func (l *Ledger) Held(u Use) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.held[u]
}

// Full reports whether a use has reached its limit.
func (l *Ledger) Full(u Use) bool { return l.Held(u) >= l.Limit(u) }

// TryAdd charges n bytes if they are within the limits, and reports whether it did.
func (l *Ledger) TryAdd(u Use, n int) bool {
	limit := l.Limit(u)
	stateLimit := l.Limit(Subscriptions)
	l.mu.Lock()
	defer l.mu.Unlock()
	isState := u == Subscriptions || u == TrackedKeys
	fits := l.held[u]+n <= limit && (!isState || l.held[Subscriptions]+l.held[TrackedKeys]+n <= stateLimit)
	switch {
	case fits:
		l.add(u, n)
	case u == Subscriptions:
		l.refusals++
	}
	return fits
}

// Add charges n bytes regardless of the limits, or releases them if n is negative.
func (l *Ledger) Add(u Use, n int) {
	if n == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(u, n)
}

func (l *Ledger) add(u Use, n int) {
	l.held[u] += n
	total := 0
	for _, bytes := range l.held {
		total += bytes
	}
	if leased := total - total%leaseStep; leased != l.leased {
		l.leased = leased
		l.lease.Set(leased)
	}
}

// Refusals returns how many subscriptions did not fit since the start.
func (l *Ledger) Refusals() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusals
}
