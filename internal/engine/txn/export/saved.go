package export

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/engine/txn/cache"
	"github.com/thunderdb/thunderdb/internal/engine/txn/format"
	"github.com/thunderdb/thunderdb/internal/engine/txn/storage"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// Saved is what an executor keeps for the open snapshots. Only the executor's goroutine may use it.
type Saved struct {
	Store *storage.Store
	Cache *cache.Cache
	// Owner returns the key of a tree, or nil if that is not known.
	Owner func(collection.TreeID) []byte
	// Limit is the most memory that all snapshots may take.
	Limit int

	open map[uint64]*snapshot
}

// snapshot is the executor's side of one Snapshot.
type snapshot struct {
	snapshotID
	// heard is the time of the reader's last request.
	heard time.Time
	// behind is a position before which the reader needs nothing.
	behind position
	// keys has the saved keys by partition. An entry is nil if the key has not changed, but was not yet
	// written back at the opening, so that a listing of changes could miss it.
	keys  map[int]map[string]*kv.Entry
	trees map[collection.TreeID]*savedTree
	// bytes is about the memory of keys and trees.
	bytes int
	// failure says why the snapshot is lost, or is "".
	failure string
}

// savedTree is a tree that has changed since the opening.
type savedTree struct {
	// owner is its key at the opening, or nil if that is not known.
	owner []byte
	// last is the highest page that the reader may need.
	last  collection.PageID
	pages map[collection.PageID][]byte
}

// Any reports whether a snapshot is open.
func (all *Saved) Any() bool { return len(all.open) > 0 }

// Bytes returns about how much memory the snapshots take.
func (all *Saved) Bytes() int {
	total := 0
	for _, s := range all.open {
		total += s.bytes
	}
	return total
}

func (all *Saved) openSnapshot(id snapshotID, lastWrite uint64) *snapshot {
	s := &snapshot{snapshotID: id, keys: map[int]map[string]*kv.Entry{}, trees: map[collection.TreeID]*savedTree{}}
	s.prefix = bytes.Clone(id.prefix)
	s.lastWrite = lastWrite
	for _, k := range all.Cache.Keys {
		if k.Dirty {
			s.saveKey(k.Entry.Key, nil)
		}
	}
	if all.open == nil {
		all.open = map[uint64]*snapshot{}
	}
	all.open[id.id] = s
	return s
}

func (s *snapshot) fail(format string, args ...any) {
	s.failure = fmt.Sprintf(format, args...)
	s.keys = nil
	s.trees = nil
	s.bytes = 0
}

// wants reports whether the reader has yet to read a stored key.
func (s *snapshot) wants(key []byte) bool {
	db, name := namespace.Split(key)
	return db != namespace.Internal && bytes.HasPrefix(name, s.prefix) && !s.positionOf(key).before(s.behind)
}

// SaveKeys saves the keys that a committed attempt has written, before they change in the cache. It also drops the
// snapshots of silent readers.
func (all *Saved) SaveKeys(keys []*cache.Key) {
	for id, s := range all.open {
		if time.Since(s.heard) > format.SnapshotTimeout {
			delete(all.open, id)
			continue
		}
		for _, k := range keys {
			if k.Next != nil && s.failure == "" {
				s.saveKey(k.Entry.Key, &k.Entry)
			}
		}
	}
	all.enforceLimit()
}

func savedBytes(key []byte, e *kv.Entry) int {
	if e == nil {
		return cache.SlotBytes + len(key)
	}
	return cache.SlotBytes + len(key) + len(e.Value)
}

func (s *snapshot) saveKey(key []byte, e *kv.Entry) {
	if !s.wants(key) {
		return
	}
	partition := s.positionOf(key).partition
	old, known := s.keys[partition][string(key)]
	switch {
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

// SavePages saves the pages that an attempt is about to commit. Their committed state is the same whether or not
// it succeeds. It reads those that the attempt has overwritten unread.
func (all *Saved) SavePages(ctx context.Context, pages []*cache.Page) {
	for _, s := range all.open {
		var unread []*cache.Page
		for _, p := range pages {
			if !p.Unread {
				all.savePage(s, p)
			} else if all.treeThatNeeds(s, p) != nil {
				unread = append(unread, p)
			}
		}
		for part := range slices.Chunk(unread, storage.ChunkOps) {
			if s.failure != "" {
				break
			}
			all.saveStored(ctx, s, part)
			all.enforceLimit()
		}
	}
}

// saveStored saves pages as the stores have them.
func (all *Saved) saveStored(ctx context.Context, s *snapshot, pages []*cache.Page) {
	ops := make([]kv.Op, len(pages))
	for i, p := range pages {
		ops[i] = storage.ReadOp(p.Entry.Key)
	}
	for i, r := range all.Store.DoAll(ctx, ops) {
		if err := storage.ReadError(&r); err != nil {
			s.fail("a page could not be saved: %v", err)
		}
		all.savePage(s, cache.ReadPage(ops[i].Key, &r))
	}
}

func (all *Saved) savePage(s *snapshot, p *cache.Page) {
	if t := all.treeThatNeeds(s, p); t != nil {
		_, id := format.SplitPageKey(p.Entry.Key)
		t.pages[id] = bytes.Clone(p.Entry.Value)
		s.bytes += p.Size()
	}
}

// treeThatNeeds returns the tree that a page must be saved in before it changes, or nil.
func (all *Saved) treeThatNeeds(s *snapshot, p *cache.Page) *savedTree {
	if s.failure != "" {
		return nil
	}
	tree, id := format.SplitPageKey(p.Entry.Key)
	t := s.trees[tree]
	if t == nil {
		t = all.describeTree(tree)
		if t.owner != nil && !s.wants(t.owner) {
			t.last = 0
		}
		s.trees[tree] = t
		s.bytes += cache.SlotBytes
	}
	if _, saved := t.pages[id]; saved || id == 0 || id > t.last {
		return nil
	}
	return t
}

// describeTree returns what the executor knows of a tree's committed state.
func (all *Saved) describeTree(tree collection.TreeID) *savedTree {
	t := &savedTree{last: math.MaxUint32, pages: map[collection.PageID][]byte{}}
	switch header := all.Cache.Header(tree); {
	case header == nil:
		t.owner = all.Owner(tree)
	case header.Entry.Deleted: // the tree is new
		t.last = 0
	default:
		if h, err := format.DecodeTreeHeader(header.Entry.Value); err == nil {
			t.owner = bytes.Clone(h.Owner)
			t.last = h.Last
		}
	}
	return t
}

// advance forgets what the reader has passed.
func (s *snapshot) advance(to position) {
	if !s.behind.before(to) {
		return
	}
	from := s.behind.partition
	s.behind = to.clone()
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
		if t.last == 0 || t.owner == nil || s.wants(t.owner) {
			continue
		}
		for _, data := range t.pages {
			s.bytes -= cache.SlotBytes + len(data)
		}
		t.last = 0
		t.pages = nil
	}
}

// enforceLimit fails the largest snapshots until the others fit in memory.
func (all *Saved) enforceLimit() {
	for all.Bytes() > all.Limit {
		var largest *snapshot
		for _, s := range all.open {
			if largest == nil || s.bytes > largest.bytes {
				largest = s
			}
		}
		largest.fail("transactions have changed more than %d KiB of the data that exports have yet to read", all.Limit>>10)
	}
}
