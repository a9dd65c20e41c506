package collection

import (
	"bytes"
	"encoding/binary"
	"slices"
)

const (
	defaultPageSize = 3 << 10
	minPageSize     = 128
)

// tree is the pages of a collection, and the changes to them that are not yet saved.
type tree struct {
	pages    Pages
	limits   Limits
	pageSize int
	id       TreeID // 0 until a new tree is saved

	main     btree // in the order of the collection's indexes
	scores   btree // only in a sorted set
	expiries btree // only in a hash

	times   expiryRange // as in the stub
	now     int64       // fields that have expired by then are hidden
	expired int         // their number

	buffer []bufferedPage
	blobs  [][]byte // the contents of new overflow pages
	freed  []PageID
}

// bufferedPage is a changed leaf or branch. All its ancestors are buffered too.
type bufferedPage struct {
	id           PageID // 0 for a new page
	data, stored []byte
}

func newTree(typ Type, pages Pages) *tree {
	t := &tree{pages: pages, limits: pages.Limits(), pageSize: defaultPageSize}
	if t.limits.Page > 0 {
		t.pageSize = min(max(t.limits.Page, minPageSize), defaultPageSize)
	}
	t.main = btree{tree: t, layout: &layouts[typ]}
	switch typ {
	case SortedSet:
		t.scores = btree{tree: t, layout: &scoresLayout}
	case Hash:
		t.expiries = btree{tree: t, layout: &expiriesLayout}
	}
	return t
}

// maxPart is the longest name or value in a leaf: 1 KiB by default.
func (t *tree) maxPart() int { return t.pageSize / 3 }

// maxSeparator is the longest name in a branch: 128 bytes by default.
func (t *tree) maxSeparator() int { return t.pageSize / 24 }

// overflowSize is the size of a full overflow page: 96 KiB by default.
func (t *tree) overflowSize() int { return t.pageSize * 32 }

func (t *tree) page(id PageID) []byte {
	if id == 0 {
		t.damaged(id, "it is referred to, but cannot exist")
	}
	data, err := t.pages.Page(t.id, id)
	t.check("read", id, err)
	return data
}

func (t *tree) prefetch(ids []PageID) {
	if len(ids) > 1 && !slices.Contains(ids, 0) {
		for group := range slices.Chunk(ids, prefetchGroup) {
			t.pages.Prefetch(t.id, slices.Clone(group)...)
		}
	}
}

func (t *tree) newSlot(p bufferedPage) int {
	if t.buffer == nil {
		t.buffer = make([]bufferedPage, 0, 4+2*t.scores.level+t.main.level)
	}
	t.buffer = append(t.buffer, p)
	return len(t.buffer) - 1
}

func (t *tree) freeSlot(slot int) {
	if id := t.buffer[slot].id; id != 0 {
		t.freed = append(t.freed, id)
	}
	t.buffer[slot] = bufferedPage{}
}

func (t *tree) free(r ref) {
	if r.buffered {
		t.freeSlot(int(r.page))
	} else {
		t.freed = append(t.freed, r.page)
	}
}

// checkFreed aborts if damage has led to freeing a page twice.
func (t *tree) checkFreed() {
	slices.Sort(t.freed)
	for i, id := range t.freed {
		if id == 0 || (i > 0 && id == t.freed[i-1]) {
			t.damaged(id, "it has no single owner")
		}
	}
}

// flush writes all changes.
func (t *tree) flush() {
	if t.id == 0 {
		t.id = t.pages.NewTree()
	}
	for _, id := range t.freed {
		t.check("free", id, t.pages.FreePage(t.id, id))
	}
	for _, b := range [...]*btree{&t.main, &t.scores, &t.expiries} {
		if b.root.buffered {
			b.root.page = b.flushNode(b.root)
			b.root.buffered = false
		}
	}
	t.buffer = nil
	t.blobs = nil
	t.freed = nil
}

// flushNode writes a buffered page after its descendants, whose IDs it fills in.
func (b *btree) flushNode(r ref) PageID {
	p := &b.buffer[r.page]
	switch items := p.data[pageHeader:]; {
	case p.data[1] > 0:
		for ; len(items) > 0; items = items[b.entrySize(items):] {
			if items[entryFlags]&flagBuffered != 0 {
				binary.BigEndian.PutUint32(items, uint32(b.flushNode(refAt(items))))
				items[entryFlags] &^= flagBuffered
			}
		}
	case r.overflow:
		b.overflowParts(items, b.flushPart)
	}
	if bytes.Equal(p.data, p.stored) {
		return p.id
	}
	return b.write(p.id, p.data)
}

func (t *tree) flushPart(p part) {
	if !p.buffered() {
		return
	}
	ids := p.data[descriptorIDs:]
	for chunk := range slices.Chunk(t.content(p), t.overflowSize()) {
		page := slices.Clone(chunk) // otherwise one cached page keeps the whole element in memory
		binary.BigEndian.PutUint32(ids, uint32(t.write(0, page)))
		ids = ids[idBytes:]
	}
	p.data[descriptorBuffered] = 0
}

// write stores a page, under a new ID if id is 0.
func (t *tree) write(id PageID, data []byte) PageID {
	if id == 0 {
		var err error
		id, err = t.pages.NewPage(t.id)
		t.check("allocate", id, err)
	}
	t.check("write", id, t.pages.SetPage(t.id, id, data))
	return id
}
