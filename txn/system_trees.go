package txn

import (
	"bytes"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
	"github.com/thunderdb/thunderdb/txn/sweep"
)

// This file has the system programs that free the pages of trees, or read them for an export.

// sweepTree deletes some pages of a tree, unless its key refers to it or a snapshot is open. With a second
// argument it deletes none, and follows sweep.TreeShrunk with the number of the last page.
func (s system) sweepTree(args [][]byte) ([]byte, error) {
	tree, asker, err := sweep.DecodeTreeArg(args)
	if err != nil {
		return nil, err
	}
	if s.e.exports.Any() {
		return []byte{sweep.TreeKept}, nil
	}
	pages := s.tx.pages()
	if stored := pages.read(tree, 0); stored == nil || stored.Deleted {
		if f := foreignItemOf(s.tx.err); f != nil && asker == s.e.at.number {
			return []byte{s.sweepForeignTree(tree, f.header)}, nil
		}
		return []byte{sweep.TreeGone}, nil
	}
	h, err := pages.header(tree)
	if err != nil {
		return nil, err
	}
	if len(h.Owner) > 0 && collection.TreeOf(s.tx.Entry(h.Owner)) == tree {
		return []byte{sweep.TreeKept}, nil
	}
	if len(args) > 1 {
		answer := Encoder{sweep.TreeShrunk}
		answer.Uint(uint64(h.Last))
		return answer, nil
	}
	for range min(h.Last, sweep.PagesAtOnce) {
		pages.set(tree, h.Last, nil)
		h.Last--
	}
	if h.Last > 0 {
		pages.setHeader(tree, &h)
		return []byte{sweep.TreeShrunk}, nil
	}
	pages.set(tree, 0, nil)
	return []byte{sweep.TreeGone}, nil
}

// sweepForeignTree answers this journal's sweeper about a tree at another journal, if the header shows that the tree was
// freed or has another key. Otherwise the run stays aborted, and is repeated where the tree is.
func (s system) sweepForeignTree(tree collection.TreeID, header *kv.Entry) byte {
	trees := &s.e.sweeper.Trees
	h, _ := format.DecodeTreeHeader(header.Value)
	renamed := !header.Deleted && !bytes.Equal(h.Owner, trees.Owner(tree))
	if !trees.IsArriving(tree) && (header.Deleted || renamed) {
		s.ignore(endForeign)
		return sweep.TreeGone
	}
	// No other sweeper looks after an arriving tree once its handoff is stored. Its header may be missing because it is new.
	if renamed {
		trees.Arriving(header)
		s.ignore(endForeign)
	}
	return sweep.TreeKept
}

// evictTree makes sure that a tree can be freed at once. Only with a second argument does it delete a key
// that refers to the tree. It answers whether it has succeeded, whether it has deleted the key, the
// number of pages, and the key.
func (s system) evictTree(args [][]byte) ([]byte, error) {
	tree, _, err := sweep.DecodeTreeArg(args)
	if err != nil {
		return nil, err
	}
	pages := s.tx.pages()
	store := s.e.l.node.Evicting()
	if stored := pages.read(tree, 0); stored == nil || stored.Deleted {
		return nil, nil
	}
	if store == nil || s.e.exports.Any() {
		return nil, nil
	}
	h, err := pages.header(tree)
	if err != nil {
		return nil, err
	}
	referenced := false
	if len(h.Owner) > 0 {
		owner := s.tx.Entry(h.Owner)
		referenced = collection.TreeOf(owner) == tree
		if referenced && (len(args) == 1 || !store.Scope().Includes(owner)) {
			return nil, nil
		}
		switch k := s.tx.key(h.Owner); {
		case k == nil:
		case referenced:
			s.tx.writeTombstone(k, 0)
		case owner.Deleted:
			// The key may only have expired, and a slower clock must not find it without its pages. Its expiry
			// is yet to be reported.
			s.tx.writeTombstone(k, owner.Expires)
		}
	}
	var answer Encoder
	answer.Bool(true)
	answer.Bool(referenced)
	answer.Uint(uint64(h.Last))
	answer.Bytes(h.Owner)
	return answer, nil
}

// deleteStrayPages deletes those of the given pages that their tree's header does not cover.
func (s system) deleteStrayPages(names [][]byte) ([]byte, error) {
	pages := s.tx.pages()
	names = slices.DeleteFunc(slices.Clone(names), func(name []byte) bool { return !format.IsPageKey(name) })
	for _, name := range names {
		tree, _ := format.SplitPageKey(name)
		pages.announce(tree, 0)
	}
	var stray [][]byte
	for _, name := range names {
		if s.tx.err != nil { // it is about an earlier page, and must not be ignored
			break
		}
		tree, id := format.SplitPageKey(name)
		header := pages.read(tree, 0)
		if f := foreignItemOf(s.tx.err); f != nil && covers(f.header, id) {
			s.ignore(endForeign) // the page needs no handoff
		}
		if header != nil && !covers(header, id) {
			pages.Prefetch(tree, id)
			stray = append(stray, name)
		}
	}
	for _, name := range stray {
		tree, id := format.SplitPageKey(name)
		if pages.read(tree, id) != nil { // it is read first, because another journal may have given it a higher seq
			pages.set(tree, id, nil)
		}
	}
	return nil, nil
}

// covers reports whether a page may belong to the tree of a header.
func covers(header *kv.Entry, id collection.PageID) bool {
	h, err := format.DecodeTreeHeader(header.Value)
	return !header.Deleted && (err != nil || id <= h.Last)
}

func (s system) serveSnapshot(args [][]byte) ([]byte, error) {
	return s.e.exports.Serve(s, args)
}

// Prefetch implements [export.Source].
func (s system) Prefetch(key []byte) { s.tx.Prefetch(key) }

// CommittedKey implements [export.Source].
func (s system) CommittedKey(key []byte) *kv.Entry {
	if k := s.tx.key(key); k != nil {
		return &k.Entry
	}
	return nil
}

// CommittedPages implements [export.Source].
func (s system) CommittedPages() collection.Pages {
	return &committedPages{txPages: s.tx.pages(), s: s, stored: map[collection.PageID]*cache.Page{}}
}

// committedPages reads the pages of one tree without the writes of the current attempt.
type committedPages struct {
	txPages
	s system
	// stored has the pages that were read from the stores.
	stored map[collection.PageID]*cache.Page
}

// elsewhere reports whether a tree belongs to another journal. That is paused and has stored its pages, so they need no handoff.
func (p *committedPages) elsewhere(tree collection.TreeID) bool {
	if p.tx.err != nil || p.owns(tree) {
		return false
	}
	// The stored header must say so, and not one that this executor has yet to store.
	storedElsewhere := foreignItemOf(p.tx.w.failed[string(format.HeaderKey(tree))]) != nil
	return storedElsewhere && p.s.ignore(endForeign)
}

func (p *committedPages) Prefetch(tree collection.TreeID, ids ...collection.PageID) {
	if p.elsewhere(tree) {
		p.readStored(tree, ids...)
	} else {
		p.txPages.Prefetch(tree, ids...)
	}
}

// readStored bypasses the cache. It aborts the run after an error.
func (p *committedPages) readStored(tree collection.TreeID, ids ...collection.PageID) {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id collection.PageID) bool { return p.stored[id] != nil })
	ops := make([]kv.Op, len(ids))
	for i, id := range ids {
		ops[i] = storage.ReadOp(format.PageKey(nil, tree, id))
	}
	for i, r := range p.tx.w.l.store.DoAll(p.tx.ctx, ops) {
		if err := storage.ReadError(&r); err != nil {
			p.tx.Abort(format.NotApplied(err))
		}
		p.stored[ids[i]] = cache.ReadPage(ops[i].Key, &r)
	}
}

func (p *committedPages) Page(tree collection.TreeID, id collection.PageID) ([]byte, error) {
	var page *cache.Page
	if !p.elsewhere(tree) {
		if p.read(tree, id) == nil {
			return nil, p.tx.err
		}
		page = p.tx.w.cache.Page(tree, id)
	}
	if page == nil || page.Unread { // in the second case, an earlier request of this batch is overwriting it
		p.readStored(tree, id)
		page = p.stored[id]
	}
	if p.tx.err == nil && page.Entry.Deleted {
		return nil, errDamaged
	}
	return page.Entry.Value, p.tx.err
}
