// Package sums keeps the summaries of a store's partitions in memory, and recovers them exactly after a crash.
//
// Each batch that changes entries also sets one record of a journal, under the next sequence number. That costs one
// insertion per batch, where a merge record for each bucket would cost several per key. Replaying the journal gives
// the summaries. When it has grown long, [Book.Compact] appends the summaries themselves and deletes what precedes them.
//
// A partition is built or verified from a snapshot, to which the changes since are added; see [Scan].
package sums

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/derived"
)

// keySize is the size of a key of the journal: its prefix and a big-endian sequence number.
const keySize = 1 + 8

// maxBacklog is how many bytes of records are applied together, unless a summary is read earlier. Applying each on
// its own would find the summaries evicted from the CPU's caches.
const maxBacklog = 128 << 10

// Book is the summaries of one open database. It is safe for concurrent use. Its locks are taken in the order
// of their declaration.
type Book struct {
	db       *pebble.DB
	prefix   byte
	commit   func(*pebble.Batch) error
	long     chan struct{}
	replayed int64 // It is the bytes that Load has read.

	saving sync.Mutex // guards first; held while whole summaries are written or discarded
	first  uint64     // No record has a lower sequence number.

	pausing chan struct{} // full while a goroutine of PausedContext waits for writers
	writers sync.RWMutex  // held for reading from Begin to End
	next    atomic.Uint64

	mu      sync.Mutex // guards what follows; see lockState
	state   state
	backlog []byte // It has the committed records that state lacks.
}

// New returns a book in which no partition is built. Its journal has the keys with a prefix, and must be empty
// unless Load follows. commit must durably apply a batch that has no entries.
func New(db *pebble.DB, prefix byte, commit func(*pebble.Batch) error) *Book {
	return &Book{db: db, prefix: prefix, commit: commit, long: make(chan struct{}, 1), pausing: make(chan struct{}, 1), state: newState()}
}

func (b *Book) appendKey(dst []byte, sequence uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, b.prefix), sequence)
}

// Load replays the journal. It must precede all other calls. After an error, no partition is built.
func (b *Book) Load() error {
	it, err := b.db.NewIter(&pebble.IterOptions{LowerBound: []byte{b.prefix}, UpperBound: []byte{b.prefix + 1}})
	if err != nil {
		return err
	}
	defer func() { _ = it.Close() }() // Its error is checked below.
	loaded := newState()
	for ok := it.First(); ok; ok = it.Next() {
		record, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if len(it.Key()) != keySize || !loaded.replay(record) {
			return fmt.Errorf("record %x of the summaries is malformed", it.Key())
		}
		loaded.journalBytes += keySize + len(record)
		b.next.Store(binary.BigEndian.Uint64(it.Key()[1:]) + 1)
	}
	if err := it.Error(); err != nil {
		return err
	}
	b.state = loaded
	b.replayed = int64(loaded.journalBytes)
	return nil
}

// Replayed returns the bytes that Load has read.
func (b *Book) Replayed() int64 { return b.replayed }

// Summary returns the summary of a partition, with the batches for which End was called.
func (b *Book) Summary(partition int) (s derived.Summary, built bool) {
	b.lockState()
	defer b.mu.Unlock()
	return b.state.summary(partition)
}

// Built reports whether a partition has a summary.
func (b *Book) Built(partition int) bool {
	_, built := b.Summary(partition)
	return built
}

// AnyBuilt reports whether at least one partition has a summary.
func (b *Book) AnyBuilt() bool {
	b.lockState()
	defer b.mu.Unlock()
	return b.state.complete || len(b.state.summaries) > 0
}

// AllBuilt reports whether all of a store's partitions are built.
func (b *Book) AllBuilt(partitions int) bool {
	b.lockState()
	defer b.mu.Unlock()
	return b.state.complete || len(b.state.summaries) == partitions
}

// Position returns the partition that was last passed to [Record.SetPosition], or 0.
func (b *Book) Position() int {
	b.lockState()
	defer b.mu.Unlock()
	return b.state.position
}

// Begin adds a record to a batch that is about to be applied. End must follow, even after an error.
func (b *Book) Begin(batch *pebble.Batch, r *Record) error {
	if len(r.data) == 0 {
		return nil
	}
	b.writers.RLock()
	r.locked = true
	return b.BeginHeld(batch, r)
}

// Hold is for a writer of several batches, which could deadlock if it called Begin for each. It calls BeginHeld instead, and
// release after the last End.
func (b *Book) Hold() (release func()) {
	b.writers.RLock()
	return b.writers.RUnlock
}

// BeginHeld is Begin for a caller of [Book.Hold].
func (b *Book) BeginHeld(batch *pebble.Batch, r *Record) error {
	if len(r.data) == 0 {
		return nil
	}
	r.begun = true
	op := batch.SetDeferred(keySize, len(r.data))
	b.appendKey(op.Key[:0], b.reserve(1))
	copy(op.Value, r.data)
	return op.Finish()
}

// End applies a record to the summaries if its batch was committed, and empties the record.
func (b *Book) End(r *Record, committed bool) {
	if r.begun && committed {
		b.add(r)
	}
	if r.locked {
		b.writers.RUnlock()
	}
	*r = Record{data: r.data[:0]}
}

// add makes a record part of the summaries.
func (b *Book) add(r *Record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.backlog = append(b.backlog, r.data...)
	if len(b.backlog) >= maxBacklog {
		b.applyBacklog()
	}
	b.state.journalBytes += keySize + len(r.data)
	if b.state.isLong() {
		sleep.Wake(b.long)
	}
}

// lockState locks mu, and brings state up to date.
func (b *Book) lockState() {
	b.mu.Lock()
	b.applyBacklog()
}

func (b *Book) applyBacklog() {
	b.state.replay(b.backlog)
	b.backlog = b.backlog[:0]
}

// Write commits a record in a batch of its own.
func (b *Book) Write(r *Record) error {
	batch := b.db.NewBatch()
	err := b.Begin(batch, r)
	if err == nil {
		err = b.commit(batch)
	}
	b.End(r, err == nil)
	return err
}

// Paused calls do while no batch is between Begin and End, so that the summaries describe exactly what the database
// shows. It delays writers by up to one sync. do must be brief.
func (b *Book) Paused(do func()) {
	b.writers.Lock()
	defer b.writers.Unlock()
	do()
}

// PausedContext is [Book.Paused], but returns the error of ctx without calling do if ctx is done first. A batch can
// take arbitrarily long on a hung disk. At most one goroutine then keeps waiting for it.
func (b *Book) PausedContext(ctx context.Context, do func()) error {
	select {
	case b.pausing <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	locked := make(chan struct{})
	go func() {
		b.writers.Lock()
		<-b.pausing
		select {
		case locked <- struct{}{}: // The caller unlocks.
		case <-ctx.Done():
			b.writers.Unlock()
		}
	}()
	select {
	case <-locked:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer b.writers.Unlock()
	do()
	return nil
}

// Discard forgets all summaries, voids the scans in progress, and calls remove to delete the journal.
func (b *Book) Discard(remove func() error) error {
	b.saving.Lock()
	defer b.saving.Unlock()
	b.lockState()
	b.state = newState()
	b.mu.Unlock()
	return remove()
}
