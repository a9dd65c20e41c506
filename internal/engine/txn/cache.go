package txn

import (
	"encoding/binary"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// slotBytes is about the memory of a slot without its key and value, and also a store's overhead.
const slotBytes = 256

// slot is what the executor knows of a key or a page.
type slot struct {
	// entry is the committed state as clients see it. It has Deleted set for a missing key.
	entry kv.Entry
	// seq is the commit that wrote it. For a key it is 0 unless that happened under the claim.
	seq   uint64
	dirty bool // the journal has a newer state than the store
	page  bool
	// unread is set for a page that is overwritten without having been read.
	unread bool

	// Of a key:
	stored    kv.Version // by which an unclaimed key is validated and claimed
	claim     claim.ID   // zero unless the executor holds one
	ceiling   uint64     // the time in the claim's stored version, or less; see version.go
	renewed   int64      // when the claim was last written
	releasing bool       // the claim must not be used again
	receiver  []byte     // unless it is nil, the release hands the key to this journal
	uses      int        // commits since the last write-back
	pinned    bool       // the claim stays for another period
	fetched   uint64     // the batch that read it
	readahead *readahead // nil unless its writers have missed keys

	// Of the current attempt:
	next           *kv.Entry // nil if unchanged
	touched        uint64    // the last attempt that used it
	reader, writer uint64    // the last runs that used and wrote it
	waker          uint64    // the last run whose write of it may serve a waiter
	wantClaim      bool      // even if it is unchanged
	staged         uint64    // the last attempt whose write of it was in the journal's segments beforehand
	wantRenewal    bool      // of a claim that is older than maxClaimAge

	// In a background run:
	versionRead bool // the program may depend on the version, even if the key is missing
	discarded   bool // the value is gone; see Tx.Discard
	installed   bool // the executor's cache was offered a copy
}

func (s *slot) held() bool { return s.claim != claim.ID{} }

// current returns the state within the attempt.
func (s *slot) current() *kv.Entry {
	if s.next != nil {
		return s.next
	}
	return &s.entry
}

func (s *slot) size() int { return slotBytes + len(s.entry.Value) }

// cache holds the claimed keys, the keys read recently, and pages. Pages need no claims and no
// validation, because only the executors of their tree's journal write them.
type cache struct {
	keys, pages           map[string]*slot // by stored key
	pageBytes, dirtyBytes int              // of pages
	keyBytes              int              // read or written since the last write-back
	keptBytes             int              // of the other keys
	// These number batches, their attempts, the runs of programs, and claims.
	batch, attempt, run, lastClaim uint64
}

func newCache() cache { return cache{keys: map[string]*slot{}, pages: map[string]*slot{}} }

func (c *cache) claims() (n int) {
	for _, s := range c.keys {
		if s.held() {
			n++
		}
	}
	return n
}

// bytes returns about how much memory the cache takes.
func (c *cache) bytes() int { return c.pageBytes + c.keyBytes + c.keptBytes }

func (c *cache) addKey(s *slot) {
	c.keys[string(s.entry.Key)], c.keyBytes = s, c.keyBytes+s.size()
}

func (c *cache) addPage(s *slot) {
	s.page, c.pages[string(s.entry.Key)] = true, s
	c.pageBytes += s.size()
}

// drop forgets a slot, unless another has replaced it.
func (c *cache) drop(s *slot) {
	key := string(s.entry.Key)
	switch {
	case s.page && c.pages[key] == s:
		c.pageBytes -= s.size()
		delete(c.pages, key)
	case !s.page && c.keys[key] == s:
		delete(c.keys, key)
	}
}

// commit makes a slot's pending state the committed one.
func (c *cache) commit(s *slot, seq uint64) {
	if invariant.Enabled {
		s.checkCommit(seq)
	}
	grown := len(s.next.Value) - len(s.entry.Value)
	switch {
	case s.page && s.dirty:
		c.pageBytes, c.dirtyBytes = c.pageBytes+grown, c.dirtyBytes+grown
	case s.page:
		c.pageBytes, c.dirtyBytes = c.pageBytes+grown, c.dirtyBytes+grown+s.size()
	default:
		c.keyBytes += grown
	}
	s.entry, s.next, s.seq, s.dirty, s.unread = *s.next, nil, seq, true, false
	s.uses++
}

// trim evicts clean pages above a limit, at random, but recently used ones last.
func (c *cache) trim(limit int) {
	const recent = 64 // attempts
	if c.pageBytes <= limit || c.pageBytes-c.dirtyBytes < limit/8 {
		return
	}
	for _, spared := range [...]uint64{recent, 0} {
		for _, s := range c.pages {
			if c.pageBytes <= limit-limit/8 {
				return
			}
			if !s.dirty && s.next == nil && c.attempt-s.touched >= spared {
				c.drop(s)
			}
		}
	}
}

// tombstones makes a read return the version of a missing key. For a key without any entry, that is
// the time below which its tombstones may have been purged.
var tombstones = &kv.Condition{Tombstones: true, Since: 1}

func readOp(key []byte) kv.Op { return kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}, If: tombstones} }

// storedVersion returns the version by which conditions know the entry that a read has found.
func storedVersion(r *kv.Result) kv.Version {
	e := r.Entry
	claim.Unwrap(&e)
	return e.Version
}

// keySlot returns the slot for a key's read. A claim of its own journal that the executor does not hold
// has no pending commits: a takeover writes those back first.
func keySlot(key []byte, r *kv.Result) (s *slot, found claim.Claim) {
	s = &slot{entry: r.Entry, stored: storedVersion(r)}
	if c, claimed := claim.Parse(&r.Entry); claimed {
		s.entry, s.wantClaim, found = c.Entry, true, c
		if s.entry.Version.IsZero() { // the claim may hide a tombstone
			s.entry.Version = s.stored
		}
	} else if claim.Unwrap(&s.entry); r.Err != nil {
		s.entry = kv.Entry{Version: s.stored, Expires: r.Entry.Expires, Deleted: true}
	}
	s.entry.Key = key
	return s, found
}

// A page is stored behind the sequence number of its commit.
const seqBytes = 8

func pageSlot(key []byte, r *kv.Result) *slot {
	value := r.Entry.Value
	if r.Err != nil || len(value) < seqBytes {
		return &slot{entry: kv.Entry{Key: key, Deleted: true}}
	}
	return &slot{entry: kv.Entry{Key: key, Value: value[seqBytes:]}, seq: binary.BigEndian.Uint64(value)}
}
