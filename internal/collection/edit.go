package collection

import (
	"bytes"
	"fmt"
	"math"
	"slices"
)

// draft is the next contents of a page. It may be empty, or too large for one page.
type draft struct {
	totals
	data []byte
	slot int // in tree.buffer
	// fill says how to split it: evenly if 0, into pages of this size from the start if positive,
	// and into full pages from the end if fillBackward.
	fill int
}

const fillBackward = -1

// edit replaces the cells [from, to) of a subtree.
type edit struct {
	from, to    int
	first, last bool // the subtree is at the start or end of the tree
}

// splice replaces the cells [from, to).
func (b *btree) splice(from, to int, cells run, nodes *path) {
	if from == to && cells.count == 0 {
		return
	}
	if int64(b.root.count-(to-from)+cells.count) > math.MaxUint32 {
		Abort(fmt.Errorf("the collection is %w: the limit is %d elements", ErrTooLarge, uint32(math.MaxUint32)))
	}
	var d draft
	if b.root.count == 0 {
		d = b.newDraft(0, cells.data, cells.totals)
	} else {
		d = b.editNode(b.root, b.level, edit{from, to, true, true}, cells, nodes)
	}
	var space [2 * entryHeader]byte
	entries := b.pack(space[:0], d)
	for len(entries) > 0 && b.entrySize(entries) < len(entries) {
		b.level++
		entries = b.pack(nil, b.newDraft(b.level, entries, d.totals))
	}
	if len(entries) == 0 {
		b.root = ref{}
		b.level = 0
		return
	}
	for b.root = refAt(entries); b.level > 0 && to > from; b.level-- { // remove roots with one child
		if b.root.buffered {
			if root := b.buffer[b.root.page].data[pageHeader:]; b.entrySize(root) < len(root) {
				return
			}
		}
		var n node
		b.load(&n, b.root, b.level)
		if n.len() > 1 {
			return
		}
		b.free(b.root)
		b.root = n.child(0)
	}
}

func (b *btree) newDraft(level int, items []byte, sum totals) draft {
	data := append(append(make([]byte, 0, pageHeader+len(items)), b.tag, byte(level)), items...)
	return draft{totals: sum, data: data, slot: b.newSlot(bufferedPage{}), fill: b.pageSize}
}

func (b *btree) editNode(r ref, level int, e edit, cells run, nodes *path) draft {
	n := nodes.at(level)
	b.load(n, r, level)
	if level > 0 {
		return b.editBranch(n, r, e, cells, nodes)
	}
	removed := totals{count: e.to - e.from, bytes: len(n.items(e.from, e.to))}
	if r.overflow {
		b.overflowParts(n.items(e.from, e.to), func(p part) {
			removed.bytes += p.len()
			removed.overflow = true
			b.freed = p.appendIDs(b.freed)
		})
	}
	d := b.replace(n, r, e.from, e.to, cells.data, removed, cells.totals)
	d.fill = b.fillFor(e, r.count, n.offset(e.from)+len(cells.data))
	return d
}

// fillFor returns how to split a page of count cells, in which an edit ends at an offset. Insertions
// that look sequential leave full pages behind.
func (b *btree) fillFor(e edit, count, offset int) int {
	if e.from < e.to {
		return 0
	}
	switch {
	case e.last && e.from == count:
		return b.pageSize
	case e.first && e.from == 0:
		return fillBackward
	case b.layout == &layouts[Stream] && offset >= b.pageSize/2: // it grows at several places
		return min(offset, b.pageSize)
	}
	return 0
}

// replace returns the draft of a page whose items [from, to) are replaced.
func (b *btree) replace(n *node, r ref, from, to int, items []byte, removed, added totals) draft {
	d := draft{totals: totals{r.count - removed.count, r.bytes - removed.bytes, r.overflow}, slot: int(r.page)}
	if !r.buffered {
		d.slot = b.newSlot(bufferedPage{id: r.page, stored: n.data})
	}
	head := n.offset(from)
	tail := n.offset(to)
	sameOffsets := n.data[1] > 0 && to == from+1 && tail-head == len(items) && b.entrySize(items) == len(items)
	if sameOffsets && r.buffered {
		d.data = n.data // no element refers to a branch
		copy(d.data[head:], items)
	} else {
		d.data = join(n.data[:head], items, n.data[tail:])
	}
	d.include(added)
	if removed.overflow && !added.overflow {
		var next node
		d.overflow = b.parse(&next, d.data, true).overflow
	}
	if sameOffsets {
		n.data = d.data
		n.totals = d.totals
	}
	return d
}

func (b *btree) editBranch(n *node, r ref, e edit, cells run, nodes *path) draft {
	start := e.from
	if e.from == e.to { // an insertion between two children extends the first
		start--
	}
	from, base := n.childAt(start)
	level := int(n.data[1]) - 1
	to := from + 1
	if e.to > base+n.count(from) {
		last, _ := n.childAt(e.to - 1)
		to = last + 1
	}
	var d draft
	var removed totals
	for i := from; i < to; i++ {
		if (i-from)%prefetchGroup == 0 && to-from > 1 {
			b.prefetchChildren(n, i, min(i+prefetchGroup, to), func(c ref) bool { return level > 0 || c.overflow })
		}
		child := n.child(i)
		inner := edit{max(e.from-base, 0), min(e.to-base, child.count), e.first && i == 0, e.last && i == n.len()-1}
		if inner.to-inner.from == child.count && cells.count == 0 {
			b.drop(child, level)
		} else {
			d = b.merge(d, b.editNode(child, level, inner, cells, nodes))
		}
		removed.include(child.totals)
		base += child.count
		cells = run{}
	}
	// Pages at the ends of the tree may be underfull, so that a queue never moves cells between pages.
	atStart := e.first && from == 0
	atEnd := e.last && to == n.len()
	underfull := d.count != 0 && d.bytes < removed.bytes && len(d.data) < b.pageSize/3
	if underfull && !atStart && !atEnd {
		switch {
		case to < n.len():
			removed.include(n.child(to).totals)
			d = b.merge(d, b.unchanged(n.child(to), level))
			to++
		case from > 0:
			removed.include(n.child(from - 1).totals)
			d = b.merge(b.unchanged(n.child(from-1), level), d)
			from--
		}
	}
	var space [8 * entryHeader]byte
	entries := b.pack(space[:0], d)
	next := b.replace(n, r, from, to, entries, removed, d.totals)
	next.fill = b.fillFor(e, r.count, n.offset(from)+len(entries))
	return next
}

// unchanged returns the draft of a page as it is.
func (b *btree) unchanged(r ref, level int) draft {
	var n node
	b.load(&n, r, level)
	return b.replace(&n, r, 0, 0, nil, totals{}, totals{})
}

// merge joins the drafts of adjacent pages. The first may be the zero draft.
func (b *btree) merge(d, next draft) draft {
	if d.data == nil {
		return next
	}
	b.freeSlot(next.slot)
	d.include(next.totals)
	d.data = join(d.data, next.data[pageHeader:], nil)
	d.fill = 0
	return d
}

// pack buffers a draft as any number of pages, and appends their entries.
func (b *btree) pack(entries []byte, d draft) []byte {
	switch {
	case d.data == nil:
		return entries
	case d.count == 0:
		b.freeSlot(d.slot)
		return entries
	case len(d.data) <= b.pageSize:
		b.buffer[d.slot].data = d.data
		return b.appendEntry(entries, ref{d.totals, PageID(d.slot), true}, d.data)
	}
	var whole, piece node
	b.parse(&whole, d.data, true)
	cuts := b.cuts(&whole, d.fill)
	keeper := 0 // the piece that keeps the page's ID, so that a full page stays as it is stored
	if d.fill == fillBackward {
		keeper = len(cuts) - 2
	}
	for i := range len(cuts) - 1 {
		slot := d.slot
		data := join(d.data[:pageHeader], whole.items(cuts[i], cuts[i+1]), nil)
		if i != keeper {
			slot = b.newSlot(bufferedPage{})
		}
		b.buffer[slot].data = data
		entries = b.appendEntry(entries, ref{b.parse(&piece, data, true), PageID(slot), true}, data)
	}
	return entries
}

// cuts returns the items at which the pieces of an oversized node start, and its end.
func (b *btree) cuts(n *node, fill int) []int {
	if fill == fillBackward {
		cuts := []int{n.len()}
		for i := n.len() - 1; i > 0; i-- {
			if pageHeader+len(n.items(i-1, cuts[len(cuts)-1])) > b.pageSize {
				cuts = append(cuts, i)
			}
		}
		cuts = append(cuts, 0)
		slices.Reverse(cuts)
		return cuts
	}
	limit := fill
	enough := fill
	if fill == 0 {
		limit = b.pageSize
		enough = len(n.data) / ((len(n.data) + b.pageSize - 1) / b.pageSize)
	}
	cuts := []int{0}
	for i := 1; i < n.len(); i++ {
		if start := cuts[len(cuts)-1]; len(n.items(start, i)) >= enough || pageHeader+len(n.items(start, i+1)) > limit {
			cuts = append(cuts, i)
		}
	}
	return append(cuts, n.len())
}

// drop frees a subtree. It reads a leaf only to find overflow pages.
func (b *btree) drop(r ref, level int) {
	if level > 0 || r.overflow {
		var n node
		b.load(&n, r, level)
		if level == 0 {
			b.overflowParts(n.data[pageHeader:], func(p part) { b.freed = p.appendIDs(b.freed) })
		} else {
			b.prefetchChildren(&n, 0, n.len(), func(c ref) bool { return level > 1 || c.overflow })
			for i := range n.len() {
				b.drop(n.child(i), level-1)
			}
		}
	}
	b.free(r)
}

// join returns the concatenation of three slices.
func join(a, b, c []byte) []byte { return bytes.Join([][]byte{a, b, c}, nil) }
