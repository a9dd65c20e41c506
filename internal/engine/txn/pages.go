package txn

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// A page is the internal key "txn/page/" + tree + number, both big-endian. Each tree also has a header,
// "txn/tree/" + tree, which is written like a page. A free page holds the number of the next free one,
// so a queue reuses its pages and leaves no tombstones.
//
// A tree belongs to the journal that its header names. Until a header is stored, that is the journal which
// created it. The ID of a tree is odd if that was journal 0, and otherwise marked with the journal.
var (
	pagePrefix   = namespace.Internal.Key([]byte("txn/page/"))
	headerPrefix = namespace.Internal.Key([]byte("txn/tree/"))
)

const freePageBytes = 4

var errDamaged = errors.New("ERR the collection is damaged: one of its pages is missing; delete the key or restore it from a backup")

// header describes a tree's pages.
type header struct {
	last, free collection.PageID // the highest in use, and the first free one or 0
	owner      []byte            // the only key that may refer to the tree
	journal    claim.Journal
}

func (h *header) encode() []byte {
	var e Encoder
	e.Uint(uint64(h.last))
	e.Uint(uint64(h.free))
	if e.Bytes(h.owner); h.journal != 0 {
		e.Uint(uint64(h.journal))
	}
	return e
}

func decodeHeader(data []byte) (header, error) {
	d := Decode(data)
	h := header{last: collection.PageID(d.Uint()), free: collection.PageID(d.Uint()), owner: d.Bytes()}
	if d.More() {
		h.journal = d.journal()
	}
	return h, d.Err()
}

func newTreeID(creator claim.Journal) collection.TreeID {
	if creator == 0 {
		return collection.TreeID(rand.Uint64() | 1)
	}
	taken := claim.Journal(claim.Journals - 1).Mark(1) // all other bits are random
	return collection.TreeID(creator.Mark(rand.Uint64() &^ taken))
}

func creatorOf(tree collection.TreeID) claim.Journal {
	if tree&1 != 0 {
		return 0
	}
	return claim.Marked(uint64(tree))
}

// pageKey appends the stored key of a page, or of the header if id is 0.
func pageKey(dst []byte, tree collection.TreeID, id collection.PageID) []byte {
	if id == 0 {
		return binary.BigEndian.AppendUint64(append(dst, headerPrefix...), uint64(tree))
	}
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(append(dst, pagePrefix...), uint64(tree)), uint32(id))
}

// headerOf returns the tree whose header has a stored key, or 0.
func headerOf(key []byte) collection.TreeID {
	if id, ok := bytes.CutPrefix(key, headerPrefix); ok && len(id) == 8 {
		return collection.TreeID(binary.BigEndian.Uint64(id))
	}
	return 0
}

// splitPageKey is the inverse of pageKey.
func splitPageKey(key []byte) (collection.TreeID, collection.PageID) {
	if tree := headerOf(key); tree != 0 {
		return tree, 0
	}
	name := key[len(pagePrefix):]
	return collection.TreeID(binary.BigEndian.Uint64(name)), collection.PageID(binary.BigEndian.Uint32(name[8:]))
}

// Pages returns the pages of large collections.
func (tx *Tx) Pages() collection.Pages { return (*pages)(tx) }

// pages is the collection.Pages of a run.
type pages Tx

func (p *pages) Limits() collection.Limits { return p.w.l.cfg.Inline }

func (p *pages) NewTree() collection.TreeID {
	tree := newTreeID(p.w.journal)
	p.scope.tree = tree
	p.set(tree, 0, (&header{journal: p.w.journal}).encode())
	return tree
}

func (p *pages) Prefetch(tree collection.TreeID, ids ...collection.PageID) {
	if !p.owns(tree) {
		return
	}
	var space [32]byte
	for _, id := range ids {
		if key := pageKey(space[:0], tree, id); p.w.cache.pages[string(key)] == nil {
			(*Tx)(p).announce(key, missedPage)
		}
	}
}

// owns reports whether a tree belongs to the run's journal, and otherwise aborts the run. No other page may be
// fetched before the header has shown that, because the previous holder stores the header last.
func (p *pages) owns(tree collection.TreeID) bool {
	if p.b == nil || p.scope.tree == tree { // see background.give
		return true
	}
	var space [32]byte
	if p.b.e.migration.arriving[string(pageKey(space[:0], tree, 0))] > 0 {
		(*Tx)(p).Abort(errArriving)
	} else if h := p.load(tree, 0); h != nil && leaving(h, p.w.journal) {
		p.b.e.migration.leaving = true // its receiver may not be asking any more
		(*Tx)(p).Abort(foreignTree(h, p.w.journal))
	} else if h != nil {
		p.scope.tree = tree
	}
	return p.scope.tree == tree
}

// read returns a page's entry, or nil if the run has failed.
func (p *pages) read(tree collection.TreeID, id collection.PageID) *kv.Entry {
	if !p.owns(tree) {
		return nil
	}
	return p.load(tree, id)
}

func (p *pages) load(tree collection.TreeID, id collection.PageID) *kv.Entry {
	var space [32]byte
	key, c := pageKey(space[:0], tree, id), p.w.cache
	s := c.pages[string(key)]
	if s == nil {
		if !(*Tx)(p).load(key, missedPage) {
			return nil
		}
		s = c.pages[string(key)]
	}
	s.touched = c.attempt
	if (*Tx)(p).access(s); p.err != nil {
		return nil
	}
	return s.current()
}

func (p *pages) Page(tree collection.TreeID, id collection.PageID) ([]byte, error) {
	e := p.read(tree, id)
	if e == nil {
		return nil, p.err
	}
	if e.Deleted {
		(*Tx)(p).Abort(errDamaged)
		return nil, p.err
	}
	return e.Value, nil
}

// set writes a page, or deletes it if data is nil.
func (p *pages) set(tree collection.TreeID, id collection.PageID, data []byte) {
	if !p.owns(tree) {
		return
	}
	var space [32]byte
	key, c := pageKey(space[:0], tree, id), p.w.cache
	s := c.pages[string(key)]
	if s == nil {
		s = &slot{entry: kv.Entry{Key: bytes.Clone(key), Deleted: true}, unread: true}
		c.addPage(s)
	}
	s.touched = c.attempt
	(*Tx)(p).write(s, &kv.Entry{Key: s.entry.Key, Value: data, Deleted: data == nil})
}

func (p *pages) SetPage(tree collection.TreeID, id collection.PageID, data []byte) error {
	if data == nil {
		data = []byte{}
	}
	p.set(tree, id, data)
	return p.err
}

func (p *pages) header(tree collection.TreeID) (header, error) {
	data, err := p.Page(tree, 0)
	if err != nil {
		return header{}, err
	}
	h, err := decodeHeader(data)
	if err != nil {
		(*Tx)(p).Abort(errDamaged)
	}
	return h, p.err
}

func (p *pages) NewPage(tree collection.TreeID) (collection.PageID, error) {
	h, err := p.header(tree)
	if err != nil {
		return 0, err
	}
	id := h.free
	if id == 0 {
		if h.last == math.MaxUint32 {
			(*Tx)(p).Abort(tooLarge("a collection has too many pages"))
		}
		h.last++
		id = h.last
	} else if next, err := p.Page(tree, id); err != nil || len(next) != freePageBytes {
		(*Tx)(p).Abort(errDamaged)
	} else {
		h.free = collection.PageID(binary.BigEndian.Uint32(next))
	}
	p.set(tree, 0, h.encode())
	return id, p.err
}

func (p *pages) FreePage(tree collection.TreeID, id collection.PageID) error {
	h, err := p.header(tree)
	if err != nil {
		return err
	}
	p.set(tree, id, binary.BigEndian.AppendUint32(nil, uint32(h.free)))
	h.free = id
	p.set(tree, 0, h.encode())
	return p.err
}

// adopt records which key refers to a tree.
func (tx *Tx) adopt(tree collection.TreeID, key []byte) {
	p := (*pages)(tx)
	if h, err := p.header(tree); err == nil && !bytes.Equal(h.owner, key) {
		h.owner = key
		p.set(tree, 0, h.encode())
	}
}
