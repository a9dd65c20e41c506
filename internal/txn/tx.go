package txn

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
)

// errMissed ends a run that needs something which is not cached. The batch fetches what all its
// programs have missed in one round trip, and runs them again.
var errMissed = errors.New("not cached")

type miss uint8

const (
	missedKey miss = iota + 1
	missedPage
)

// Tx is the state of the cluster as one run of a Program sees it. Keys are stored keys. It is not
// safe for concurrent use, and is invalid once the program has returned.
type Tx struct {
	ctx context.Context
	b   *batch
	id  uint64
	// patient makes the run wait for what it misses.
	patient bool
	woken   bool
	err     error

	undo    []undo
	keys    int   // used
	bytes   int   // written
	expires int64 // when the first of the keys that it found expires, or 0

	blockedOn []string
	resume    [][]byte
}

// undo is the state of a slot before a run first wrote it.
type undo struct {
	slot *slot
	next *kv.Entry
}

// Now returns the time in Unix milliseconds. It is constant during a run.
func (tx *Tx) Now() int64 { return tx.b.now }

// Err returns an error once the run cannot commit. From then on reads may find nothing, and the
// program should return soon; what it returns is ignored.
func (tx *Tx) Err() error { return tx.err }

// Abort makes the run fail with err, unless it has already failed.
func (tx *Tx) Abort(err error) {
	if tx.err == nil {
		tx.err = err
	}
}

// Interrupted returns a channel that [Layer.Interrupt] closes.
func (tx *Tx) Interrupted() <-chan struct{} {
	c := make(chan struct{})
	tx.b.e.interrupts.set(c)
	tx.b.interruptible = true
	return c
}

// Block suspends the request until one of keys changes, and then runs its program with args. Writes
// of the first run are committed, and those of later runs that block again are discarded.
func (tx *Tx) Block(keys, args [][]byte) {
	tx.blockedOn, tx.resume = tx.blockedOn[:0], args
	for _, key := range keys {
		if s := tx.key(key); s != nil && !slices.Contains(tx.blockedOn, string(key)) {
			s.wantClaim, tx.blockedOn = true, append(tx.blockedOn, string(key)) // so that every write comes here
		}
	}
}

// Woken reports whether an earlier run has called Block.
func (tx *Tx) Woken() bool { return tx.woken }

// Prefetch announces a key that the program may use, so that it is fetched with others.
func (tx *Tx) Prefetch(key []byte) {
	if s := tx.b.e.cache.keys[string(key)]; s == nil || s.releasing {
		tx.b.miss(key, missedKey)
	}
}

// load tries to fetch what is missing, and reports whether it has.
func (tx *Tx) load(key []byte, what miss) bool {
	if tx.b.miss(key, what); tx.patient && tx.err == nil && tx.b.failed[string(key)] == nil {
		tx.b.missed[string(key)] = what
		tx.b.fetch(tx.ctx)
	}
	switch err := tx.b.failed[string(key)]; {
	case err != nil:
		tx.Abort(err)
	case !tx.patient:
		tx.Abort(errMissed)
	}
	return tx.err == nil
}

// key returns a key's slot, or nil if the run has failed.
func (tx *Tx) key(key []byte) *slot {
	c := &tx.b.e.cache
	s := c.keys[string(key)]
	if s == nil || s.releasing || tx.b.failed[string(key)] != nil {
		if !tx.load(key, missedKey) {
			return nil
		}
		s = c.keys[string(key)]
	}
	if s.touched != c.attempt {
		s.touched, tx.b.keys = c.attempt, append(tx.b.keys, s)
	}
	if s.reader != tx.id {
		if s.reader, tx.keys = tx.id, tx.keys+1; tx.keys > MaxKeys {
			tx.Abort(tooLarge("it uses more than %d keys", MaxKeys))
		}
	}
	return s
}

// Entry returns a key's entry. That of a missing or expired key has Deleted set, and the version of
// its last write if that is known. The caller must not modify it.
func (tx *Tx) Entry(key []byte) *kv.Entry {
	s := tx.key(key)
	if s == nil {
		return &kv.Entry{Deleted: true}
	}
	e := s.current()
	switch {
	case e.Deleted, e.Expires == 0:
	case !e.Live(tx.b.now):
		return &kv.Entry{Key: e.Key, Version: e.Version, Expires: e.Expires, Deleted: true}
	case s.next == nil && (tx.expires == 0 || e.Expires < tx.expires):
		tx.expires = e.Expires
	}
	return e
}

// Get returns a key's entry, or nil if the key is missing or expired. The caller must not modify it.
func (tx *Tx) Get(key []byte) *kv.Entry {
	if e := tx.Entry(key); !e.Deleted {
		return e
	}
	return nil
}

// Holds reports whether a condition is true of a key.
func (tx *Tx) Holds(key []byte, c *kv.Condition) bool { return c.Holds(tx.Entry(key), tx.b.now) }

// Set stores the Value, ContentType and Expires of e under a new version. The value must not change
// afterwards.
func (tx *Tx) Set(key []byte, e kv.Entry) {
	s := tx.key(key)
	if s == nil {
		return
	}
	if tree := collection.TreeOf(&e); tree != 0 && tree != collection.TreeOf(s.current()) {
		tx.adopt(tree, key)
	}
	e.Key, e.Version, e.Deleted = s.entry.Key, tx.b.nextVersion(s), false
	if !e.Live(tx.b.now) {
		e = kv.Entry{Key: e.Key, Version: e.Version, Deleted: true}
	}
	tx.write(s, &e)
}

// Delete removes a key.
func (tx *Tx) Delete(key []byte) {
	if tx.Get(key) != nil {
		s := tx.key(key)
		tx.write(s, &kv.Entry{Key: s.entry.Key, Version: tx.b.nextVersion(s), Deleted: true})
	}
}

func (tx *Tx) write(s *slot, next *kv.Entry) {
	if s.writer == tx.id {
		tx.bytes -= len(s.next.Key) + len(s.next.Value)
	} else {
		s.writer, tx.undo = tx.id, append(tx.undo, undo{s, s.next})
	}
	if s.next, tx.bytes = next, tx.bytes+len(next.Key)+len(next.Value); tx.bytes > MaxWriteBytes {
		tx.Abort(tooLarge("it writes more than %d MiB", MaxWriteBytes>>20))
	}
}

// Reset discards the run's writes.
func (tx *Tx) Reset() {
	tx.rollBack()
	tx.b.e.cache.run++
	tx.id, tx.keys, tx.bytes = tx.b.e.cache.run, 0, 0
}

func (tx *Tx) rollBack() {
	for _, u := range tx.undo {
		if u.slot.next = u.next; u.next == nil && u.slot.unread {
			tx.b.e.cache.drop(u.slot)
		}
	}
	tx.undo = tx.undo[:0]
}

// check returns by how many bytes the run's writes grow the stores, or why they are not allowed.
func (tx *Tx) check() (growth int, err error) {
	stored := func(e *kv.Entry) int {
		if e.Deleted {
			return 0
		}
		return slotBytes/2 + len(e.Key) + len(e.Value)
	}
	e, shrinks := tx.b.e, false
	for _, u := range tx.undo {
		s, before := u.slot, u.next
		if before == nil {
			before = &s.entry
		}
		if !s.page && len(s.next.Value) > e.l.cfg.MaxValue {
			return 0, valueTooLarge(len(s.next.Value), e.l.cfg.MaxValue)
		}
		if s.unread && len(s.next.Value) <= freePageBytes { // a page that is freed
			shrinks = true
			continue
		}
		change := stored(s.next) - stored(before)
		growth, shrinks = growth+change, shrinks || change < 0
	}
	if len(tx.undo) > 0 {
		err = e.admit(growth, tx.b.growth, shrinks)
	}
	return growth, err
}

func valueTooLarge(size, limit int) error {
	return fmt.Errorf("%w: the value would have %d bytes, the limit is %d", kv.ErrTooLarge, size, limit)
}

// keep copies what the run has written, because values may be slices of a much larger frame.
func (tx *Tx) keep() {
	for _, u := range tx.undo {
		if s := u.slot; !s.page {
			s.next.Value = bytes.Clone(s.next.Value)
		} else if u.next == nil {
			tx.b.pages = append(tx.b.pages, s)
		}
	}
}
