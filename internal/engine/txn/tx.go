package txn

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// These errors end a run without deciding its request.
var (
	// errMissed: it needs something that is not cached. The batch fetches what all its programs have
	// missed in one round trip, and runs them again.
	errMissed = errors.New("not cached")
	// errLong: it needs more time or memory than a batch allows, and starts again in the background.
	errLong = errors.New("too long for a batch")
	// errLocked: it writes a key that a background run has locked, or uses one that it has frozen.
	errLocked = errors.New("a key is locked")
)

type miss uint8

const (
	missedKey miss = iota + 1
	missedPage
)

// workspace is what runs read and write: the executor's cache during a batch, or the private one of a
// background run.
type workspace struct {
	l       *Layer
	cache   *cache
	journal claim.Journal
	epoch   uint64
	began   int64 // in Unix milliseconds
	missed  misses
	failed  map[string]error // keys and pages that cannot be used

	// Of the current attempt:
	now         int64
	keys, pages []*slot // the keys used, and the pages written
}

// Tx is the state of the cluster as one run of a Program sees it. Keys are stored keys. It is not
// safe for concurrent use, and is invalid once the program has returned.
type Tx struct {
	ctx context.Context
	w   *workspace
	// Exactly one of these is set. The layer's own programs always run in a batch.
	b          *batch
	background *background

	scope scope
	id    uint64
	meter meter
	reply replyState
	limit *clusterLimit // nil until it is needed
	// patient makes a run in a batch wait for what it misses.
	patient  bool
	guesses  guesses
	woken    bool
	quiet    bool        // see Quietly
	scanning bool        // see Scanning
	merges   *background // whose writes it applies
	err      error

	undo    []undo
	used    used
	waited  time.Duration // not yet returned by Yield
	expires int64         // when the first of the keys that it found expires, or 0
	// showsVersions is set once the program has seen a version that it gave a key.
	showsVersions bool

	block *Block // nil unless it has blocked
}

// used counts what a run has touched.
type used struct {
	keys, accesses int
	read, written  int // bytes
}

// undo is the state of a slot before a run first wrote it.
type undo struct {
	slot *slot
	next *kv.Entry
}

// Now returns the time in Unix milliseconds. It is constant during a run.
func (tx *Tx) Now() int64 { return tx.w.now }

// Err returns an error once the run cannot commit. From then on reads may find nothing, and the
// program should return soon; what it returns is ignored.
func (tx *Tx) Err() error { return tx.err }

// Abort makes the run fail with err, unless it has already failed.
func (tx *Tx) Abort(err error) {
	if tx.err == nil {
		tx.err = err
	}
}

// Block suspends the request until one of its keys changes, and then runs its program again. Writes
// of the first run are committed, and those of later runs that block again are discarded.
func (tx *Tx) Block(block *Block) {
	tx.block = block
	for _, key := range block.Keys {
		if s := tx.key(key); s != nil {
			s.wantClaim = true // so that every write comes here
		}
	}
}

// Quietly calls f, whose writes cannot give a blocked request anything, so that they wake none.
func (tx *Tx) Quietly(f func()) {
	defer func(before bool) { tx.quiet = before }(tx.quiet)
	tx.quiet = true
	f()
}

// Woken reports whether an earlier run has called Block.
func (tx *Tx) Woken() bool { return tx.woken }

// Prefetch announces a key that the program may use, so that it is fetched with others.
func (tx *Tx) Prefetch(key []byte) {
	if s := tx.w.cache.keys[string(key)]; s == nil || s.releasing {
		tx.expect(key)
		tx.announce(key, missedKey)
	}
}

func (tx *Tx) announce(key []byte, what miss) {
	if tx.err == nil && tx.w.missed.add(key, what) {
		tx.Abort(tx.meter.announce())
		tx.chargeData()
	}
}

// load tries to fetch what is missing, and reports whether it has.
func (tx *Tx) load(key []byte, what miss) bool {
	if tx.err == nil && tx.w.failed[string(key)] == nil {
		if tx.w.missed.add(key, what); tx.background != nil {
			tx.Abort(tx.background.fetch(tx, string(key)))
		} else {
			tx.Abort(tx.b.fetchFor(tx, string(key)))
		}
	}
	tx.Abort(tx.w.failed[string(key)])
	return tx.err == nil
}

// touch makes a key part of the attempt.
func (w *workspace) touch(s *slot) {
	if s.touched != w.cache.attempt {
		s.touched, w.keys = w.cache.attempt, append(w.keys, s)
	}
}

// key returns a key's slot, or nil if the run has failed or guesses that the key is absent.
func (tx *Tx) key(key []byte) *slot {
	if tx.b != nil && tx.b.e.backgrounds.frozen(key, tx.merges) {
		tx.Abort(errLocked)
		return nil
	}
	if !tx.enter(key) {
		return nil
	}
	c := tx.w.cache
	s := c.keys[string(key)]
	if s == nil || s.releasing || tx.w.failed[string(key)] != nil {
		if tx.guess(key) || !tx.load(key, missedKey) {
			return nil
		}
		s = c.keys[string(key)]
	}
	if s.discarded {
		tx.Abort(errDiscarded)
		return nil
	}
	if tx.w.touch(s); s.reader != tx.id {
		tx.used.keys++
		if tx.background != nil {
			tx.reply.noteValue(s.entry.Value)
		}
	}
	tx.access(s)
	return s
}

// Entry returns a key's entry. That of a missing or expired key has Deleted set, and the version of
// its last write if that is known. The caller must not modify it.
func (tx *Tx) Entry(key []byte) *kv.Entry {
	s := tx.key(key)
	if s != nil && tx.background != nil {
		s.versionRead, tx.showsVersions = s.versionRead || s.next == nil, tx.showsVersions || s.next != nil
	}
	return tx.visible(s)
}

func (tx *Tx) visible(s *slot) *kv.Entry {
	if s == nil {
		return &kv.Entry{Deleted: true}
	}
	e := visibleAt(s.current(), tx.w.now)
	if !e.Deleted && e.Expires != 0 && s.next == nil && (tx.expires == 0 || e.Expires < tx.expires) {
		tx.expires = e.Expires
	}
	return e
}

// visibleAt returns an entry with Deleted set if it has expired.
func visibleAt(e *kv.Entry, now int64) *kv.Entry {
	if e.Deleted || e.Live(now) {
		return e
	}
	return &kv.Entry{Key: e.Key, Version: e.Version, Expires: e.Expires, Deleted: true}
}

// Get returns a key's entry, or nil if the key is missing or expired. The caller must not modify it.
// The version of a key that the run has written is only final if it is read with Entry.
func (tx *Tx) Get(key []byte) *kv.Entry {
	if e := tx.visible(tx.key(key)); !e.Deleted {
		return e
	}
	return nil
}

// Holds reports whether a condition is true of a key.
func (tx *Tx) Holds(key []byte, c *kv.Condition) bool { return c.Holds(tx.Entry(key), tx.w.now) }

// Set stores the Value, ContentType and Expires of e under a new version. The value must not change
// afterwards.
func (tx *Tx) Set(key []byte, e kv.Entry) {
	s := tx.key(key)
	if s == nil {
		tx.wroteGuessed(key)
		return
	}
	if tree := collection.TreeOf(&e); tree != 0 && tree != collection.TreeOf(s.current()) {
		tx.adopt(tree, key)
	}
	e.Key, e.Version, e.Deleted = s.entry.Key, tx.w.nextVersion(s, tx.w.began), false
	if !e.Live(tx.w.now) {
		e = kv.Entry{Key: e.Key, Version: e.Version, Deleted: true}
	}
	tx.write(s, &e)
}

// Delete removes a key.
func (tx *Tx) Delete(key []byte) {
	if s := tx.key(key); s == nil {
		tx.wroteGuessed(key)
	} else if !tx.visible(s).Deleted {
		tx.write(s, &kv.Entry{Key: s.entry.Key, Version: tx.w.nextVersion(s, tx.w.began), Deleted: true})
	}
}

func (tx *Tx) write(s *slot, next *kv.Entry) {
	u := &tx.used
	if s.writer == tx.id {
		u.written -= len(s.next.Key) + len(s.next.Value)
	} else {
		s.writer, tx.undo = tx.id, append(tx.undo, undo{s, s.next})
		if !s.page && tx.b != nil && tx.b.e.backgrounds.locked(s.entry.Key, tx.merges) {
			tx.Abort(errLocked)
		}
	}
	if !tx.quiet {
		s.waker = tx.id
	}
	s.next, u.written = next, u.written+len(next.Key)+len(next.Value)
	tx.chargeData()
}

// Reset discards the run's writes.
func (tx *Tx) Reset() {
	tx.rollBack()
	tx.w.cache.run++
	tx.id, tx.used = tx.w.cache.run, used{}
}

func (tx *Tx) rollBack() {
	for _, u := range tx.undo {
		if u.slot.next = u.next; u.next == nil && u.slot.unread {
			tx.w.cache.drop(u.slot)
		}
	}
	tx.undo = tx.undo[:0]
}

// execute calls a program, and checks its answer against the limit of the request's origin.
func (tx *Tx) execute(name string, program Program, args [][]byte, maxAnswer int) (answer Answer) {
	if program == nil {
		tx.Abort(fmt.Errorf("ERR the transaction executor does not support %q; upgrade all nodes", name))
	}
	if tx.err != nil {
		return Answer{}
	}
	defer func() {
		if cause := recover(); cause != nil && tx.guesses.made {
			tx.Abort(errMissed)
		} else if cause != nil && tx.err == nil { // after an error, it has seen missing data
			tx.w.l.cfg.Logger.Error("transaction panicked", "program", name, "panic", cause, "stack", string(debug.Stack()))
			tx.err = errors.New("ERR internal error; nothing was changed; see the executor's log")
		}
	}()
	tx.reply = replyState{limit: maxAnswer}
	head, err := program(tx, args)
	answer = Answer{head, tx.reply.tail}
	if tx.Abort(err); tx.block != nil {
		_ = tx.Use(work.Scratch, tx.block.size()) // it aborts the run
	}
	_ = tx.Use(work.Reply, len(head)) // the program has charged the tail
	tx.checkReply(answer.Len())
	return answer
}

// retained returns how many bytes the executor keeps for a request after this run.
func (tx *Tx) retained(answer Answer) int {
	if tx.block != nil {
		return tx.block.size()
	}
	return answer.retained()
}

// check returns by how many bytes the run's writes grow the stores, or why they are not allowed.
// pending is the growth of its batch so far.
func (tx *Tx) check(e *executor, pending int) (growth int, err error) {
	stored := func(e *kv.Entry) int {
		if e.Deleted {
			return 0
		}
		return slotBytes/2 + len(e.Key) + len(e.Value)
	}
	shrinks := false
	for _, u := range tx.undo {
		s, before := u.slot, u.next
		if before == nil {
			before = &s.entry
		}
		if err := e.l.cfg.checkValue(before, s.next); err != nil && !s.page {
			return 0, err
		}
		if s.unread && len(s.next.Value) <= freePageBytes { // a page that is freed
			shrinks = true
			continue
		}
		change := stored(s.next) - stored(before)
		growth, shrinks = growth+change, shrinks || change < 0
	}
	if len(tx.undo) > 0 && tx.scope.handoff == nil {
		err = e.admit(growth, pending, shrinks)
	}
	return growth, err
}

// checkValue returns an error if a value grows beyond the limit. One from the time of a higher limit may
// stay as large as it is. old may be nil.
func (cfg *Config) checkValue(old, next *kv.Entry) error {
	if size, limit := len(next.Value), cfg.ValueLimit(); size > limit && (old == nil || size > len(old.Value)) {
		return fmt.Errorf("%w: the value would have %d bytes, the limit is %d", kv.ErrTooLarge, size, limit)
	}
	return nil
}

// keep copies what the run has written, because values may be slices of a much larger frame.
func (tx *Tx) keep() {
	for _, u := range tx.undo {
		if s := u.slot; !s.page && tx.merges == nil {
			s.next.Value = bytes.Clone(s.next.Value)
		} else if s.page && u.next == nil {
			tx.w.pages = append(tx.w.pages, s)
		}
	}
}
