package export

import (
	"context"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/spill"
)

// outbox has the saved keys of a snapshot that the reader's node has not acknowledged. It is safe for concurrent use.
type outbox struct {
	storage Storage
	wake    chan struct{}

	mu sync.Mutex // guards what follows
	// sending is nil or in transit. Its entries are older than those of pending.
	sending, pending *shipment
}

// shipment has the keys that some consecutive commits have saved.
type shipment struct {
	keys *spill.Table
	// from is a position before which the reader needs none of them.
	from position
	// covers is the inbox's coverage once it has these keys, or zero if that stays the same.
	covers coverage
	// delivered is closed once the inbox has all of them.
	delivered chan struct{}
}

func newOutbox(storage Storage) *outbox {
	o := &outbox{storage: storage, wake: make(chan struct{}, 1)}
	o.pending = o.newShipment()
	return o
}

func (o *outbox) newShipment() *shipment {
	return &shipment{keys: o.storage.newTable(), delivered: make(chan struct{})}
}

func (o *outbox) add(r record) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.pending.keys.Add(r.at, r.entry)
}

// flush starts to send what was added. The channel is closed when that has arrived. prompt reports whether all
// earlier keys have arrived already.
func (o *outbox) flush(covers coverage) (delivered <-chan struct{}, prompt bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.pending.covers.raise(covers)
	sleep.Wake(o.wake)
	return o.pending.delivered, o.sending == nil
}

// tables returns the present tables. Each may be closed at any time.
func (o *outbox) tables() []*spill.Table {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.newestFirst()
}

// newestFirst needs mu.
func (o *outbox) newestFirst() []*spill.Table {
	if o.sending == nil {
		return []*spill.Table{o.pending.keys}
	}
	return []*spill.Table{o.pending.keys, o.sending.keys}
}

// overlay adds the oldest entry of each key to a chunk.
func (o *outbox) overlay(c *chunk) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, t := range o.newestFirst() {
		if err := c.overlay(t, maxChunkKeys); err != nil {
			return err
		}
	}
	return nil
}

// dropBefore frees what the reader has passed. The shipment in transit stays whole, because deliver is reading it.
func (o *outbox) dropBefore(at position) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.pending.keys.DropBefore(at)
	o.pending.from = at
}

// sendFunc reports whether the inbox has accepted some records.
type sendFunc func(ctx context.Context, records []record, covers coverage) bool

// run delivers one shipment after another, until ctx ends.
func (o *outbox) run(ctx context.Context, send sendFunc) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.wake:
		}
		if !o.startShipment().deliver(ctx, send) {
			return
		}
		o.finishShipment()
	}
}

func (o *outbox) startShipment() *shipment {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sending = o.pending
	o.pending = o.newShipment()
	return o.sending
}

func (o *outbox) finishShipment() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sending.keys.Close()
	close(o.sending.delivered)
	o.sending = nil
}

// deliver repeats each message until it is accepted. It fails if ctx ends, or if the keys cannot be read. The
// reader then gets the same error if it needs them.
func (s *shipment) deliver(ctx context.Context, send sendFunc) bool {
	backoff := sleep.Backoff{First: time.Millisecond, Max: format.Period}
	end := endOfTable()
	for from := s.from; from.before(end); {
		c := chunk{from: from, end: end}
		if c.overlay(s.keys, maxChunkKeys) != nil {
			return false
		}
		var covers coverage
		if last := !c.end.before(end); last {
			covers = s.covers
		}
		for try := 0; !send(ctx, c.records, covers); try++ {
			if !sleep.For(ctx, backoff.Delay(try)) {
				return false
			}
		}
		from = c.end
	}
	return true
}
