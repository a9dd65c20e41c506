package export

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// savedTree describes a tree as of the opening.
type savedTree struct {
	id collection.TreeID
	// owner is the position of its key, or endOfTable if that is not known.
	owner position
	// last is the highest page that the reader may need.
	last collection.PageID
}

func treeKey(tree collection.TreeID) []byte { return binary.BigEndian.AppendUint64(nil, uint64(tree)) }

// pageKey starts with the tree's owner, so that the page is dropped once the reader has passed that.
func (t *savedTree) pageKey(id collection.PageID) []byte {
	return binary.BigEndian.AppendUint32(slices.Concat(t.owner, treeKey(t.id)), uint32(id))
}

// tree returns nil if the tree has not changed.
func (s *snapshot) tree(id collection.TreeID) (*savedTree, error) {
	data, found, err := s.trees.Get(treeKey(id))
	if !found {
		return nil, err
	}
	d := format.Decode(data)
	return &savedTree{id: id, owner: d.Bytes(), last: collection.PageID(d.Uint())}, nil
}

func (s *snapshot) addTree(t *savedTree) error {
	var e format.Encoder
	e.Bytes(t.owner)
	e.Uint(uint64(t.last))
	return s.trees.Add(treeKey(t.id), e)
}

// page returns nil if the page is not saved.
func (s *snapshot) page(tree collection.TreeID, id collection.PageID) ([]byte, error) {
	t, err := s.tree(tree)
	if t == nil {
		return nil, err
	}
	data, _, err := s.pages.Get(t.pageKey(id))
	return data, err
}

// SavePages saves the pages that an attempt is about to commit. Their committed state is the same whether or not
// it succeeds. It reads those that the attempt has overwritten unread.
func (all *Saved) SavePages(ctx context.Context, pages []*cache.Page) {
	for s := range all.intact() {
		var unread []*cache.Page
		for _, p := range pages {
			s.pagesChanged = true
			if !p.Unread {
				all.savePage(s, p)
			} else if all.missingPageKey(s, p) != nil {
				unread = append(unread, p)
			}
			all.limitMemory()
		}
		for part := range slices.Chunk(unread, storage.ChunkOps) {
			if s.failure != "" {
				break
			}
			all.saveStored(ctx, s, part)
			all.limitMemory()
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
			s.failOn(fmt.Errorf("a page could not be saved: %w", err))
		}
		all.savePage(s, cache.ReadPage(ops[i].Key, &r))
	}
}

func (all *Saved) savePage(s *snapshot, p *cache.Page) {
	if key := all.missingPageKey(s, p); key != nil {
		s.failOn(s.pages.Add(key, bytes.Clone(p.Entry.Value)))
	}
}

// missingPageKey returns the key under which a page must be saved before it changes, or nil.
func (all *Saved) missingPageKey(s *snapshot, p *cache.Page) []byte {
	tree, id := format.SplitPageKey(p.Entry.Key)
	t, err := s.tree(tree)
	if t == nil && err == nil {
		t = all.describeTree(s, tree)
		err = s.addTree(t)
	}
	if err != nil {
		s.failOn(err)
		return nil
	}
	if id == 0 || id > t.last || t.owner.before(s.behind) {
		return nil
	}
	key := t.pageKey(id)
	_, saved, err := s.pages.Get(key)
	s.failOn(err)
	if saved || err != nil {
		return nil
	}
	return key
}

// describeTree returns what the executor knows of a tree's committed state.
func (all *Saved) describeTree(s *snapshot, tree collection.TreeID) *savedTree {
	t := &savedTree{id: tree, owner: endOfTable(), last: math.MaxUint32}
	var owner []byte
	switch header := all.Cache.Header(tree); {
	case header == nil:
		owner = all.Owner(tree)
	case header.Entry.Deleted: // the tree is new
		t.last = 0
	default:
		if h, err := format.DecodeTreeHeader(header.Entry.Value); err == nil {
			owner = h.Owner
			t.last = h.Last
		}
	}
	if owner == nil {
		return t
	}
	if s.wants(owner) {
		t.owner = s.positionOf(owner)
	} else {
		t.last = 0
	}
	return t
}
