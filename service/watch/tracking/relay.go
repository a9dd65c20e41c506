package tracking

import (
	"context"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// A client may redirect its invalidations to a connection on another node. A Relay sends them, and an
// Inbox on that node receives them. The rules:
//
//  1. Keys that overflow the queue, or whose delivery is uncertain, are replaced by a flush.
//  2. A Relay sends a batch at least every relayInterval. After relayLease without one, the Inbox flushes.
//  3. After relayLease without a delivery, the Relay gives up, and its client must stop caching.
const (
	relayInterval = time.Second
	relayLease    = 3 * time.Second

	maxRelayBytes = 64 << 10
	relayKeyBytes = 24 // a queued key takes this much beyond its name
)

// Batch is the invalidations that a Relay sends at once. It is part of the peer protocol.
type Batch struct {
	Keys  [][]byte `json:",omitempty"`
	Flush bool     `json:",omitempty"` // stands for all keys
	Last  bool     `json:",omitempty"` // the client has stopped tracking
}

// IsEmpty reports whether the batch invalidates nothing.
func (b Batch) IsEmpty() bool { return !b.Flush && len(b.Keys) == 0 }

// Relay queues one client's invalidations for another node. It is safe for concurrent use.
type Relay struct {
	wake chan struct{}

	mu    sync.Mutex // guards what follows
	next  Batch
	bytes int
}

// NewRelay returns an empty Relay.
func NewRelay() *Relay { return &Relay{wake: make(chan struct{}, 1)} }

// Add queues a batch, and keeps its keys. It never blocks.
func (r *Relay) Add(b Batch) {
	r.merge(b)
	sleep.Wake(r.wake)
}

func (r *Relay) merge(b Batch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, key := range b.Keys {
		r.bytes += relayKeyBytes + len(key)
	}
	r.next.Last = r.next.Last || b.Last
	r.next.Flush = r.next.Flush || b.Flush || r.bytes > maxRelayBytes
	if r.next.Flush {
		r.next.Keys = nil
	} else {
		r.next.Keys = append(r.next.Keys, b.Keys...)
	}
}

func (r *Relay) take() Batch {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := r.next
	r.next = Batch{}
	r.bytes = 0
	return b
}

// Run passes the batches to send, which reports whether the other node has answered. It returns true
// after the last batch, and false if it gives up or ctx ends.
func (r *Relay) Run(ctx context.Context, send func(Batch) bool) bool {
	delivered := time.Now()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-r.wake:
		case <-time.After(relayInterval):
		}
		b := r.take()
		answered := send(b)
		switch {
		case b.Last:
			return true
		case answered:
			delivered = time.Now()
		case time.Since(delivered) >= timelimit.Of(relayLease):
			return false
		default:
			r.merge(Batch{Flush: !b.IsEmpty()})
		}
	}
}

// Inbox notices when a Relay to one connection falls silent. Its zero value is ready to use, and it is safe
// for concurrent use.
type Inbox struct {
	mu     sync.Mutex            // guards leases
	leases map[int64]*time.Timer // by the ID of the tracking client
}

// Received notes a batch from a client. Unless it is the last, flush is called if no other follows in time.
func (in *Inbox) Received(from int64, b Batch, flush func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if old := in.leases[from]; old != nil {
		old.Stop()
		delete(in.leases, from)
	}
	if b.Last {
		return
	}
	var lease *time.Timer
	lease = time.AfterFunc(timelimit.Of(relayLease), func() {
		in.mu.Lock()
		if in.leases[from] == lease {
			delete(in.leases, from)
		}
		in.mu.Unlock()
		flush()
	})
	if in.leases == nil {
		in.leases = map[int64]*time.Timer{}
	}
	in.leases[from] = lease
}
