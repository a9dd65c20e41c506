// Package cache holds what an executor, or a background run, knows about keys and pages: their committed state,
// the writes of the current attempt, and the claims on keys. It does no I/O, and is not safe for concurrent use.
package cache

import (
	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// SlotBytes is about the memory of a key or a page without its value.
const SlotBytes = 256

// Slot is the state that keys and pages have in common.
type Slot struct {
	// Entry is the committed state as clients see it. It has Deleted set if it is missing.
	Entry kv.Entry
	// Seq is the commit that wrote Entry. For a key, it is 0 unless that happened under the present claim.
	Seq uint64
	// Dirty is set while the journal has a newer state than the stores.
	Dirty bool

	// Next is the state that the current attempt has written. It is nil if there is none, and between batches.
	Next *kv.Entry
	// Touched is the last attempt that used the slot.
	Touched uint64
	// Staged is the last attempt whose write was in the journal's segments before the attempt began.
	Staged uint64
	// Reader and Writer are the last runs that used and wrote the slot.
	Reader, Writer uint64
}

// Current returns the state within the attempt.
func (s *Slot) Current() *kv.Entry {
	if s.Next != nil {
		return s.Next
	}
	return &s.Entry
}

// Name returns the stored key.
func (s *Slot) Name() string { return string(s.Entry.Key) }

// StoredKey is like Name, but returns the slot's own bytes.
func (s *Slot) StoredKey() []byte { return s.Entry.Key }

// Size returns about how much memory the committed state takes.
func (s *Slot) Size() int { return SlotBytes + len(s.Entry.Value) }

// replace sets the committed state.
func (s *Slot) replace(e *kv.Entry, seq uint64) {
	s.Entry = *e
	s.Seq = seq
	s.Dirty = true
}

// patched returns the state after a logged change. ok is false unless that is the slot's next change, because
// the stores may have it already.
func (s *Slot) patched(it *format.Item) (e kv.Entry, ok bool) {
	if !it.Follows(s.Seq) {
		return e, false
	}
	e = it.Entry
	e.Key = s.Entry.Key
	e.Value, ok = it.Patch(s.Entry.Value)
	return e, ok
}

// Cache holds the claimed keys, the keys that were read recently, and pages.
type Cache struct {
	// Keys and Pages are indexed by their stored keys.
	Keys  map[string]*Key
	Pages map[string]*Page
	// PageBytes is the size of all pages, and DirtyBytes that of the dirty ones.
	PageBytes, DirtyBytes int
	// KeyBytes is about the size of the keys that were read or written since the last write-back, and KeptBytes
	// that of the other keys.
	KeyBytes, KeptBytes int
	// Batch, Attempt and Run number the current batch, its attempt, and the run of a program.
	Batch, Attempt, Run uint64
}

// New returns an empty cache.
func New() *Cache { return &Cache{Keys: map[string]*Key{}, Pages: map[string]*Page{}} }

// Bytes returns about how much memory the cache takes.
func (c *Cache) Bytes() int { return c.PageBytes + c.KeyBytes + c.KeptBytes }

// Header returns a tree's header, or nil if that is not cached.
func (c *Cache) Header(tree collection.TreeID) *Page { return c.Page(tree, 0) }

// Page returns a page, or nil if it is not cached.
func (c *Cache) Page(tree collection.TreeID, id collection.PageID) *Page {
	var space [32]byte
	return c.Pages[string(format.PageKey(space[:0], tree, id))]
}

// Clean reports whether the stores have everything that was written, including the writes of the current attempt.
func (c *Cache) Clean() bool {
	for _, k := range c.Keys {
		if k.Dirty || k.Next != nil {
			return false
		}
	}
	for _, p := range c.Pages {
		if p.Dirty || p.Next != nil {
			return false
		}
	}
	return true
}

// Changes returns the journal's items for the keys and pages that the current attempt has written, unless
// they are staged.
func (c *Cache) Changes(keys []*Key, pages []*Page) *format.Rope {
	items := new(format.Rope)
	for _, k := range keys {
		if k.Next != nil && k.Staged != c.Attempt {
			items.KeyItem(k.claim, k.Seq, &k.Entry, k.Next)
		}
	}
	for _, p := range pages {
		if p.Staged != c.Attempt {
			items.PageItem(p.Seq, &p.Entry, p.Next)
		}
	}
	return items
}

// Check checks the invariants that hold between batches. It is for test builds.
func (c *Cache) Check() {
	for name, k := range c.Keys {
		if k.Dirty && !k.Claimed() {
			invariant.Violated("a dirty key is claimed", "key %q with seq %d", name, k.Seq)
		}
		if k.Peeked {
			invariant.Violated("no key is unconfirmed between batches", "key %q", name)
		}
		if k.Next != nil {
			invariant.Violated("no slot has a pending write between batches", "key %q", name)
		}
	}
	var all, dirty int
	for name, p := range c.Pages {
		all += p.Size()
		if p.Dirty {
			dirty += p.Size()
		}
		if p.Next != nil {
			invariant.Violated("no slot has a pending write between batches", "page %q", name)
		}
	}
	if c.PageBytes != all {
		invariant.Violated("PageBytes is the size of the pages", "it is %d, and they have %d", c.PageBytes, all)
	}
	if c.DirtyBytes != dirty {
		invariant.Violated("DirtyBytes is the size of the dirty pages", "it is %d, and they have %d", c.DirtyBytes, dirty)
	}
}

func (s *Slot) checkCommit(seq uint64) {
	if seq <= s.Seq {
		invariant.Violated("a commit raises the seq of a key or page", "%q from %d to %d", s.Entry.Key, s.Seq, seq)
	}
}
