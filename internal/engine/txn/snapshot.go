package txn

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// A snapshot is the state that the commits before one batch of journal 0 have left. While it is open, the
// other journals are paused (pause.go). The executor saves each key and page before its first change, in
// memory, and frees no tree. Writes that bypass the executor are not part of it. export.go is the reader's
// side, and snapshot_read.go serves it.

// snapshotTimeout is how long the executor keeps the snapshot of a silent reader.
const snapshotTimeout = time.Minute

// position is a place in the order of a listing.
type position struct {
	partition int
	key       []byte // stored
}

func (a position) compare(b position) int {
	return cmp.Or(cmp.Compare(a.partition, b.partition), bytes.Compare(a.key, b.key))
}

// snapshots are the open snapshots by their IDs.
type snapshots map[uint64]*snapshot

type snapshot struct {
	snapshotID
	heard  time.Time
	behind position // the reader needs nothing before it
	// keys has the saved keys by partition. An entry is nil if the key has not changed, but was not yet
	// written back at the opening, so that a listing of changes could miss it.
	keys    map[int]map[string]*kv.Entry
	trees   map[collection.TreeID]*savedTree
	bytes   int
	failure string // why it is lost
}

// savedTree is a tree that has changed since the opening.
type savedTree struct {
	owner []byte            // at the opening; nil if unknown
	last  collection.PageID // the reader needs no higher page
	pages map[collection.PageID][]byte
}

func newSnapshot(e *executor, id *snapshotID) *snapshot {
	s := &snapshot{snapshotID: *id, keys: map[int]map[string]*kv.Entry{}, trees: map[collection.TreeID]*savedTree{}}
	s.prefix, s.lastWrite = bytes.Clone(id.prefix), e.journal.lastWrite
	for _, slot := range e.cache.keys {
		if slot.dirty {
			s.saveKey(slot.entry.Key, nil)
		}
	}
	return s
}

func (s *snapshot) fail(format string, args ...any) {
	s.failure, s.keys, s.trees, s.bytes = fmt.Sprintf(format, args...), nil, nil, 0
}

// wants reports whether the reader has yet to read a stored key.
func (s *snapshot) wants(key []byte) bool {
	db, name := namespace.Split(key)
	return db != namespace.Internal && bytes.HasPrefix(name, s.prefix) && s.positionOf(key).compare(s.behind) >= 0
}

func savedBytes(key []byte, e *kv.Entry) int {
	if e == nil {
		return slotBytes + len(key)
	}
	return slotBytes + len(key) + len(e.Value)
}

func (s *snapshot) saveKey(key []byte, e *kv.Entry) {
	if !s.wants(key) {
		return
	}
	partition := s.positionOf(key).partition
	switch old, known := s.keys[partition][string(key)]; {
	case old != nil:
		return
	case known:
		s.bytes -= savedBytes(key, nil)
	case s.keys[partition] == nil:
		s.keys[partition] = map[string]*kv.Entry{}
	}
	if e != nil {
		e = &kv.Entry{Value: bytes.Clone(e.Value), ContentType: e.ContentType, Version: e.Version, Expires: e.Expires, Deleted: e.Deleted}
	}
	s.keys[partition][string(key)] = e
	s.bytes += savedBytes(key, e)
}

// needs returns the tree that a page must be saved in before it changes, or nil.
func (s *snapshot) needs(e *executor, page *slot) (*savedTree, collection.PageID) {
	if s.failure != "" {
		return nil, 0
	}
	tree, id := splitPageKey(page.entry.Key)
	t := s.trees[tree]
	if t == nil {
		t = describeTree(e, tree)
		if t.owner != nil && !s.wants(t.owner) {
			t.last = 0
		}
		s.trees[tree], s.bytes = t, s.bytes+slotBytes
	}
	if _, saved := t.pages[id]; saved || id == 0 || id > t.last {
		return nil, 0
	}
	return t, id
}

// describeTree returns what the executor knows of a tree's committed state.
func describeTree(e *executor, tree collection.TreeID) *savedTree {
	t := &savedTree{last: math.MaxUint32, pages: map[collection.PageID][]byte{}}
	if s := e.cache.pages[string(pageKey(nil, tree, 0))]; s == nil {
		t.owner = e.sweeper.owner(tree)
	} else if s.entry.Deleted { // it is new
		t.last = 0
	} else if h, err := decodeHeader(s.entry.Value); err == nil {
		t.owner, t.last = bytes.Clone(h.owner), h.last
	}
	return t
}

// advance forgets what the reader has passed.
func (s *snapshot) advance(to position) {
	if to.compare(s.behind) <= 0 {
		return
	}
	from := s.behind.partition
	s.behind = position{to.partition, bytes.Clone(to.key)}
	for partition := from; partition <= min(to.partition, s.partitions); partition++ {
		for key, e := range s.keys[partition] {
			if partition < to.partition || key < string(to.key) {
				s.bytes -= savedBytes([]byte(key), e)
				delete(s.keys[partition], key)
			}
		}
		if len(s.keys[partition]) == 0 {
			delete(s.keys, partition)
		}
	}
	for _, t := range s.trees {
		if t.last > 0 && t.owner != nil && !s.wants(t.owner) {
			for _, data := range t.pages {
				s.bytes -= slotBytes + len(data)
			}
			t.last, t.pages = 0, nil
		}
	}
}

// savePages saves the pages that an attempt is about to commit. Their committed state is the same
// whether or not it succeeds. It reads those that the attempt has overwritten unread.
func (b *batch) savePages(ctx context.Context) {
	for _, s := range b.e.snapshots {
		keep := func(page *slot, data []byte) {
			if t, id := s.needs(b.e, page); t != nil {
				t.pages[id], s.bytes = bytes.Clone(data), s.bytes+slotBytes+len(data)
			}
		}
		var unread []*slot
		for _, page := range b.pages {
			if !page.unread {
				keep(page, page.entry.Value)
			} else if t, _ := s.needs(b.e, page); t != nil {
				unread = append(unread, page)
			}
		}
		for ; len(unread) > 0 && s.failure == ""; b.e.limitSnapshots() {
			ops := make([]kv.Op, min(len(unread), chunkOps))
			for i := range ops {
				ops[i] = readOp(unread[i].entry.Key)
			}
			for i, r := range b.e.l.doAll(ctx, ops) {
				if err := readError(&r); err != nil {
					s.fail("a page could not be saved: %v", err)
				}
				keep(unread[i], pageSlot(ops[i].Key, &r).entry.Value)
			}
			unread = unread[len(ops):]
		}
	}
}

// saveKeys saves the keys that a committed attempt changes, before they are published.
func (b *batch) saveKeys() {
	e := b.e
	for id, s := range e.snapshots {
		if time.Since(s.heard) > snapshotTimeout {
			delete(e.snapshots, id)
			continue
		}
		for _, key := range b.keys {
			if key.next != nil && s.failure == "" {
				s.saveKey(key.entry.Key, &key.entry)
			}
		}
	}
	e.limitSnapshots()
}

// limitSnapshots fails the largest snapshots until the others fit in memory.
func (e *executor) limitSnapshots() {
	for limit := 2 * e.l.cfg.Cache; ; {
		var largest *snapshot
		total := 0
		for _, s := range e.snapshots {
			if total += s.bytes; largest == nil || s.bytes > largest.bytes {
				largest = s
			}
		}
		if total <= limit {
			return
		}
		largest.fail("transactions have changed more than %d KiB of the data that exports have yet to read", limit>>10)
	}
}
