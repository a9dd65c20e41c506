package txn

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// workspace is what runs read and write: the executor's cache during a batch, or the private cache of a
// background run.
type workspace struct {
	l       *Layer
	cache   *cache.Cache
	journal claim.Journal
	epoch   uint64
	// began is when the batch or the background run began, and now is the time that programs see. Both are in
	// Unix milliseconds.
	began, now int64
	// missed has the keys and pages to fetch, and failed those that cannot be used.
	missed storage.Misses
	failed map[string]error
	// keys has the keys that the current attempt has used, and pages the pages that it has written.
	keys  []*cache.Key
	pages []*cache.Page
	// scans has what the stores had in the ranges that runs have asked for.
	scans rangeScans
	// invalidated counts the attempts of a batch that have found a key changed.
	invalidated attemptCounter
}

func (e *executor) newWorkspace(c *cache.Cache, epoch uint64) workspace {
	return workspace{l: e.l, cache: c, journal: e.at.number, epoch: epoch, began: e.l.node.Now()}
}

// touch makes a key part of the attempt.
func (w *workspace) touch(k *cache.Key) {
	if k.Touched != w.cache.Attempt {
		k.Touched = w.cache.Attempt
		w.keys = append(w.keys, k)
	}
}

// fail makes the runs end that use a key or a page.
func (w *workspace) fail(name []byte, err error) {
	if w.failed == nil {
		w.failed = map[string]error{}
	}
	if end := endingOf(err); end != endLocked && end != endForeign && !errors.Is(err, ErrTooLarge) {
		err = format.NotApplied(err)
	}
	w.failed[string(name)] = err
}

// host is where a run executes: a batch, or a background run. Each method that takes the run may abort it.
type host interface {
	// checkUse and checkWrite return why the run may not use or write a key at the moment.
	checkUse(tx *Tx, key []byte) error
	checkWrite(tx *Tx, key []byte) error
	// checkTree reports whether the run may use the pages of a tree.
	checkTree(tx *Tx, tree collection.TreeID) bool
	// fetch caches a missed key or page, or marks it as failed, or returns why the run must end instead.
	fetch(tx *Tx, needed string) error
	// extendScan scans more of a range of which the run needs a number of keys, or returns why the run must end instead.
	extendScan(tx *Tx, s *rangeScan, needed int) error
	// receipt returns that of the journal's last commit.
	receipt() *kv.Receipt
	// awaited reports whether a key is known to have waiters.
	awaited(key []byte) bool
}

// Tx is the state of the cluster as one run of a Program sees it. Keys are stored keys. It is not
// safe for concurrent use, and is invalid once the program has returned.
type Tx struct {
	ctx   context.Context
	w     *workspace
	host  host
	meter meter
	// id is unique among the runs on the workspace's cache.
	id    uint64
	scope scope
	// damaged is a large collection that the run could not read, or nil.
	damaged *kv.Entry
	// publication is sent if the run commits.
	publication pubqueue.Publication
	// attached is set if some of those messages are from the request's origin.
	attached bool
	// err is set once the run cannot commit, and block once the program has blocked.
	err   error
	block *Block

	// keyWrites and pageWrites have one element for each key and page that the run has written.
	keyWrites  []keyWrite
	pageWrites []pageWrite
	ranges     []rangeRead
	used       usage
	guesses    guesses
	reply      replyState
	// expires is when the first of the keys that the run has found expires, or 0.
	expires int64
	// merges is the background run whose step this run is, or nil.
	merges *background

	// patient makes a run in a batch wait for what it misses.
	patient bool
	// woken, quiet and scanning belong to the methods Woken, Quietly and Scanning.
	woken, quiet, scanning bool
	// versionsFixed is set once the versions that a background run has given its keys must not change.
	versionsFixed bool
}

// keyWrite is a key that a run has written. earlier is what an earlier run of the attempt wrote, or nil.
type keyWrite struct {
	key     *cache.Key
	earlier *kv.Entry
}

// before returns the key's state before the run.
func (w keyWrite) before() *kv.Entry { return cmp.Or(w.earlier, &w.key.Entry) }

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
		if k := tx.key(key); k != nil {
			k.WantClaim = true // so that every write comes here
		}
	}
}

// Woken reports whether an earlier run has called Block.
func (tx *Tx) Woken() bool { return tx.woken }

func (tx *Tx) blockedAgain() bool { return tx.woken && tx.block != nil }

// Quietly calls f, whose writes cannot give a blocked request anything, so that they wake none.
func (tx *Tx) Quietly(f func()) {
	defer func(before bool) { tx.quiet = before }(tx.quiet)
	tx.quiet = true
	f()
}

// Prefetch announces a key that the program may use, so that it is fetched with others.
func (tx *Tx) Prefetch(key []byte) {
	if k := tx.w.cache.Keys[string(key)]; k == nil || k.Leaving() {
		tx.expectGroup(key)
		tx.announce(key, storage.Key)
	}
}

func (tx *Tx) announce(name []byte, kind storage.Kind) {
	if tx.err == nil && tx.w.missed.Add(name, kind) {
		tx.Abort(tx.meter.announce())
		tx.chargeData()
	}
}

// load tries to fetch a key or a page that is missing, and reports whether it has.
func (tx *Tx) load(name []byte, kind storage.Kind) bool {
	if tx.err == nil && tx.w.failed[string(name)] == nil {
		tx.w.missed.Add(name, kind)
		tx.Abort(tx.host.fetch(tx, string(name)))
	}
	tx.Abort(tx.w.failed[string(name)])
	return tx.err == nil
}

// key returns a key's slot, or nil if the run has failed or guesses that the key is absent.
func (tx *Tx) key(name []byte) *cache.Key {
	if err := tx.host.checkUse(tx, name); err != nil {
		tx.Abort(err)
		return nil
	}
	if !tx.enterGroup(name) {
		return nil
	}
	k := tx.w.cache.Keys[string(name)]
	if k == nil || k.Leaving() || tx.w.failed[string(name)] != nil {
		if tx.guess(name) || !tx.load(name, storage.Key) {
			return nil
		}
		k = tx.w.cache.Keys[string(name)]
	}
	if k.Private.Discarded {
		tx.Abort(errDiscarded)
		return nil
	}
	tx.w.touch(k)
	if k.Reader != tx.id {
		tx.used.keys++
		tx.noteValue(k.Entry.Value)
	}
	tx.access(&k.Slot)
	return k
}

// Entry returns a key's entry. That of a missing or expired key has Deleted set, and the version of
// its last write if that is known. The caller must not modify it.
func (tx *Tx) Entry(key []byte) *kv.Entry {
	k := tx.key(key)
	tx.noteVersionRead(k)
	return tx.visible(k)
}

// visible returns the entry that the program sees for a key, which may be nil.
func (tx *Tx) visible(k *cache.Key) *kv.Entry {
	if k == nil {
		return &kv.Entry{Deleted: true}
	}
	e := cache.VisibleAt(k.Current(), tx.w.now)
	if !e.Deleted && k.Next == nil {
		tx.expires = earliest(tx.expires, e.Expires)
	}
	return e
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
func (tx *Tx) Holds(key []byte, c *kv.Condition) bool {
	k := tx.key(key)
	tx.noteVersionRead(k)
	tx.usePriority(key, c)
	holds := c.Holds(tx.visible(k), tx.w.now)
	if holds && k != nil && c.Tombstones {
		k.WatchedSince = earliest(k.WatchedSince, max(1, c.Since))
	}
	return holds
}

// Expired returns the expiry that a Set of a key would have to report, or 0; see kv.Result.Expired.
func (tx *Tx) Expired(key []byte) int64 { return opkind.Unreported(tx.visible(tx.key(key)), tx.w.now) }

// Set stores the Value, ContentType and Expires of e under a new version. The value must not change
// afterwards.
func (tx *Tx) Set(key []byte, e kv.Entry) {
	k := tx.key(key)
	if k == nil {
		tx.wroteGuessed(key)
		return
	}
	if tree := collection.TreeOf(&e); tree != 0 && tree != collection.TreeOf(k.Current()) {
		tx.pages().setOwner(tree, key)
	}
	e.Key = k.Entry.Key
	e.Version = tx.nextVersion(k)
	e.Deleted = false
	if !e.Live(tx.w.now) {
		e = kv.Entry{Key: e.Key, Version: e.Version, Deleted: true}
	}
	tx.writeKey(k, &e)
}

// Delete removes a key.
func (tx *Tx) Delete(key []byte) {
	k := tx.key(key)
	if k == nil {
		tx.wroteGuessed(key)
	} else if !tx.visible(k).Deleted {
		tx.writeTombstone(k, 0)
	}
}

func (tx *Tx) nextVersion(k *cache.Key) kv.Version {
	return k.NextVersion(tx.w.epoch, tx.w.now, tx.w.began)
}

func (tx *Tx) writeTombstone(k *cache.Key, expires int64) {
	tx.writeKey(k, &kv.Entry{Key: k.Entry.Key, Version: tx.nextVersion(k), Expires: expires, Deleted: true})
}

func (tx *Tx) writeKey(k *cache.Key, next *kv.Entry) {
	if k.Writer != tx.id {
		tx.keyWrites = append(tx.keyWrites, keyWrite{key: k, earlier: k.Next})
		tx.Abort(tx.host.checkWrite(tx, k.Entry.Key))
	}
	if !tx.quiet {
		k.Waker = tx.id
	}
	tx.write(&k.Slot, next)
}

// write sets the pending state of a key or a page, and charges for it.
func (tx *Tx) write(s *cache.Slot, next *kv.Entry) {
	if s.Writer == tx.id {
		tx.used.written -= len(s.Next.Key) + len(s.Next.Value)
	}
	tx.used.written += len(next.Key) + len(next.Value)
	s.Writer = tx.id
	s.Next = next
	tx.chargeData()
}

func (tx *Tx) wrote() bool { return len(tx.keyWrites)+len(tx.pageWrites) > 0 }

// growth returns by how many bytes the run's writes grow the stores, and whether any of them frees something.
func (tx *Tx) growth() (bytes int, shrinks bool) {
	add := func(before, after *kv.Entry) {
		change := storedBytes(after) - storedBytes(before)
		bytes += change
		shrinks = shrinks || change < 0
	}
	for _, w := range tx.keyWrites {
		add(w.before(), w.key.Next)
	}
	for _, w := range tx.pageWrites {
		if freed := w.page.Unread && len(w.page.Next.Value) <= format.FreePageBytes; freed {
			shrinks = true
		} else {
			add(w.before(), w.page.Next)
		}
	}
	return bytes, shrinks
}

// storedBytes returns about how much space an entry takes in a store.
func storedBytes(e *kv.Entry) int {
	const overhead = 128
	if e.Deleted {
		return 0
	}
	return overhead + len(e.Key) + len(e.Value)
}

// Reset discards the run's writes.
func (tx *Tx) Reset() {
	tx.rollBack()
	tx.w.cache.Run++
	tx.id = tx.w.cache.Run
	tx.used.counts = counts{}
}

func (tx *Tx) rollBack() {
	for _, w := range tx.keyWrites {
		w.key.Next = w.earlier
	}
	for _, w := range tx.pageWrites {
		tx.w.cache.UndoPage(w.page, w.earlier)
	}
	tx.keyWrites = tx.keyWrites[:0]
	tx.pageWrites = tx.pageWrites[:0]
}

// keep makes the run's writes those of the workspace.
func (tx *Tx) keep() {
	if tx.merges == nil { // a value may be a slice of a much larger frame, unless a background run has copied it
		for _, w := range tx.keyWrites {
			w.key.Next.Value = bytes.Clone(w.key.Next.Value)
		}
	}
	for _, w := range tx.pageWrites {
		if w.earlier == nil {
			tx.w.pages = append(tx.w.pages, w.page)
		}
	}
}

// execute calls a request's program, and checks its answer against the limit of the request's origin.
func (tx *Tx) execute(program Program, r *session.Request) (answer Answer) {
	if program == nil {
		tx.Abort(errUnsupported(r.Program))
	}
	if tx.err != nil {
		return Answer{}
	}
	defer func() {
		cause := recover()
		if cause == nil {
			return
		}
		switch {
		case tx.guesses.made:
			tx.Abort(errMissed)
		case tx.err == nil: // otherwise the program has seen missing data
			tx.w.l.cfg.Logger.Error("transaction panicked", "program", r.Program, "panic", cause, "stack", string(debug.Stack()))
			tx.err = errors.New("ERR internal error; nothing was changed; see the executor's log")
		}
	}()
	tx.reply = replyState{limit: r.MaxAnswer}
	head, err := program(tx, r.Args)
	tx.Abort(err)
	answer = Answer{Head: head, Tail: tx.reply.tail}

	// The errors of these calls abort the run.
	if tx.block != nil {
		_ = tx.Use(work.Scratch, tx.block.Size())
	}
	_ = tx.Use(work.Reply, len(head)) // the program has charged for the tail
	tx.checkReply(answer.Len())
	return answer
}

func errUnsupported(name string) error {
	return fmt.Errorf("ERR the transaction executor does not support %q; upgrade all nodes", name)
}
