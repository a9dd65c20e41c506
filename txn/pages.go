package txn

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

var errDamaged = errors.New("ERR the collection is damaged: one of its pages is missing; delete the key or restore it from a backup")

// Pages returns the pages of large collections.
func (tx *Tx) Pages() collection.Pages { return tx.pages() }

// Scanning calls f, which reads pages in order and keeps no reference to them, so that few need to stay cached.
func (tx *Tx) Scanning(f func()) {
	defer func(before bool) { tx.scanning = before }(tx.scanning)
	tx.scanning = true
	f()
}

// txPages is the collection.Pages of a run. Package format describes how they are stored.
type txPages struct{ tx *Tx }

func (tx *Tx) pages() txPages { return txPages{tx} }

// pageWrite is a page that a run has written. earlier is what an earlier run of the attempt wrote, or nil.
type pageWrite struct {
	page    *cache.Page
	earlier *kv.Entry
}

// before returns the page's state before the run.
func (w pageWrite) before() *kv.Entry { return cmp.Or(w.earlier, &w.page.Entry) }

func (p txPages) Limits() collection.Limits { return p.tx.w.l.cfg.Inline }

func (p txPages) NewTree() collection.TreeID {
	tree := format.NewTreeID(p.tx.w.journal)
	p.tx.scope.tree = tree
	p.setHeader(tree, &format.TreeHeader{Journal: p.tx.w.journal})
	return tree
}

func (p txPages) Prefetch(tree collection.TreeID, ids ...collection.PageID) {
	if !p.owns(tree) {
		return
	}
	for _, id := range ids {
		p.announce(tree, id)
	}
}

// announce asks for a page to be fetched, unless it is cached.
func (p txPages) announce(tree collection.TreeID, id collection.PageID) {
	if p.tx.w.cache.Page(tree, id) == nil {
		var space [32]byte
		p.tx.announce(format.PageKey(space[:0], tree, id), storage.Page)
	}
}

// owns reports whether a tree belongs to the run's journal, and otherwise aborts the run.
func (p txPages) owns(tree collection.TreeID) bool {
	return p.tx.scope.tree == tree || p.tx.host.checkTree(p.tx, tree)
}

// read returns a page's entry, or nil if the run has failed.
func (p txPages) read(tree collection.TreeID, id collection.PageID) *kv.Entry {
	if !p.owns(tree) {
		return nil
	}
	return p.load(tree, id)
}

// load is like read for a tree that may belong to another journal.
func (p txPages) load(tree collection.TreeID, id collection.PageID) *kv.Entry {
	tx := p.tx
	c := tx.w.cache
	page := c.Page(tree, id)
	if page == nil {
		var space [32]byte
		if !tx.load(format.PageKey(space[:0], tree, id), storage.Page) {
			return nil
		}
		page = c.Page(tree, id)
	}
	page.Touched = c.Attempt
	tx.access(&page.Slot)
	if tx.err != nil {
		return nil
	}
	return page.Current()
}

func (p txPages) Page(tree collection.TreeID, id collection.PageID) ([]byte, error) {
	e := p.read(tree, id)
	if e == nil {
		return nil, p.tx.err
	}
	if e.Deleted {
		p.abortDamaged(tree)
		return nil, p.tx.err
	}
	return e.Value, nil
}

// set writes a page, or deletes it if data is nil.
func (p txPages) set(tree collection.TreeID, id collection.PageID, data []byte) {
	if !p.owns(tree) {
		return
	}
	c := p.tx.w.cache
	page := c.Page(tree, id)
	if page == nil {
		var space [32]byte
		name := bytes.Clone(format.PageKey(space[:0], tree, id))
		page = &cache.Page{Slot: cache.Slot{Entry: kv.Entry{Key: name, Deleted: true}}, Unread: true}
		c.AddPage(page)
	}
	p.write(page, &kv.Entry{Key: page.Entry.Key, Value: data, Deleted: data == nil})
}

func (p txPages) write(page *cache.Page, next *kv.Entry) {
	tx := p.tx
	page.Touched = tx.w.cache.Attempt
	if page.Writer != tx.id {
		tx.pageWrites = append(tx.pageWrites, pageWrite{page: page, earlier: page.Next})
	}
	tx.write(&page.Slot, next)
}

func (p txPages) SetPage(tree collection.TreeID, id collection.PageID, data []byte) error {
	if data == nil {
		data = []byte{}
	}
	p.set(tree, id, data)
	return p.tx.err
}

func (p txPages) header(tree collection.TreeID) (format.TreeHeader, error) {
	data, err := p.Page(tree, 0)
	if err != nil {
		return format.TreeHeader{}, err
	}
	h, err := format.DecodeTreeHeader(data)
	if err != nil {
		p.abortDamaged(tree)
	}
	return h, p.tx.err
}

func (p txPages) setHeader(tree collection.TreeID, h *format.TreeHeader) { p.set(tree, 0, h.Encode()) }

func (p txPages) NewPage(tree collection.TreeID) (collection.PageID, error) {
	h, err := p.header(tree)
	if err != nil {
		return 0, err
	}
	id := h.Free
	if id == 0 {
		if h.Last == math.MaxUint32 {
			p.tx.Abort(format.TooLarge("a collection has too many pages"))
		}
		h.Last++
		id = h.Last
	} else {
		h.Free = p.nextFree(tree, id)
	}
	p.setHeader(tree, &h)
	return id, p.tx.err
}

// nextFree returns the page that follows one in the list of free pages.
func (p txPages) nextFree(tree collection.TreeID, id collection.PageID) collection.PageID {
	data, err := p.Page(tree, id)
	if err != nil || len(data) != format.FreePageBytes {
		p.abortDamaged(tree)
		return id
	}
	return collection.PageID(binary.BigEndian.Uint32(data))
}

func (p txPages) FreePage(tree collection.TreeID, id collection.PageID) error {
	h, err := p.header(tree)
	if err != nil {
		return err
	}
	p.set(tree, id, binary.BigEndian.AppendUint32(nil, uint32(h.Free)))
	h.Free = id
	p.setHeader(tree, &h)
	return p.tx.err
}

// setOwner records which key refers to a tree.
func (p txPages) setOwner(tree collection.TreeID, key []byte) {
	if h, err := p.header(tree); err == nil && !bytes.Equal(h.Owner, key) {
		h.Owner = key
		p.setHeader(tree, &h)
	}
}
