package collection

import (
	"bytes"
	"slices"
)

// btree is a counted B+tree.
type btree struct {
	*tree
	*layout
	root  ref // its count is 0 if the tree is empty
	level int // of the root; leaves have 0
}

// probe is a point in the order of a B+tree.
type probe struct {
	kind    probeKind
	index   int
	rank    uint64
	name    []byte
	score   func(float64) bool
	element func(Element) bool
}

type probeKind uint8

const (
	afterIndex  probeKind = iota // just after the cell at index
	afterKey                     // just after the place of rank and name
	beforeRank                   // before all cells with at least rank
	beforeScore                  // before the first cell that satisfies score
	beforeMatch                  // before the first cell that satisfies element
)

func (l *layout) keyOf(e *Element) probe {
	return probe{kind: afterKey, rank: l.rankOf(e), name: e.Name}
}

// after reports whether item i of a node starts after a probe.
func (b *btree) after(p *probe, n *node, i int) bool {
	item := n.item(i)
	if n.data[1] > 0 {
		item = item[entryHeader:]
	}
	switch rank := b.rankAt(item); {
	case p.kind == beforeRank:
		return rank >= p.rank
	case p.kind == beforeScore:
		return p.score(rankScore(rank))
	case p.kind == beforeMatch && b.rankBytes == scoreBytes:
		return p.element(Element{Name: b.firstName(n, i), Score: rankScore(rank)})
	case p.kind == beforeMatch:
		return p.element(Element{Name: b.firstName(n, i)})
	case rank != p.rank:
		return rank > p.rank
	}
	return bytes.Compare(b.firstName(n, i), p.name) > 0
}

// firstName returns the name of the first cell in item i. If a branch lacks it, it is read from the leaf.
func (b *btree) firstName(n *node, i int) []byte {
	item := n.item(i)
	level := int(n.data[1])
	for ; level > 0; level-- {
		if item[entryFlags]&flagNamed != 0 {
			return slices.Clip(item[entryHeader+b.rankBytes : b.entrySize(item)])
		}
		var child node
		b.load(&child, refAt(item), level-1)
		item = child.item(0)
	}
	name, _ := cutPart(item[b.rankBytes:])
	return b.content(name)
}

// firstAfter returns the first item, from low on, that starts after a probe.
func (b *btree) firstAfter(p *probe, n *node, low int) int {
	for high := n.len(); low < high; {
		if middle := (low + high) / 2; b.after(p, n, middle) {
			high = middle
		} else {
			low = middle + 1
		}
	}
	return low
}

// descend returns the child of a branch in which a probe lies. base is the index of the first cell,
// of the branch and then of the child.
func (b *btree) descend(p *probe, n *node, base int) (ref, int) {
	if p.kind == afterIndex {
		i, skipped := n.childAt(p.index - base)
		return n.child(i), base + skipped
	}
	i := b.firstAfter(p, n, 1) - 1
	for k := range i {
		base += n.count(k)
	}
	return n.child(i), base
}

// seek returns the number of cells before a probe, and the last of them if ok is set. That is always
// the case if there is one, unless the tree is out of order.
func (b *btree) seek(p *probe, nodes *path) (index int, last cell, ok bool) {
	if b.root.count == 0 {
		return 0, last, false
	}
	r := b.root
	base := 0
	for level := b.level; level > 0; level-- {
		n := nodes.at(level)
		b.load(n, r, level)
		r, base = b.descend(p, n, base)
	}
	n := nodes.at(0)
	i := p.index - base + 1
	b.load(n, r, 0)
	if p.kind != afterIndex {
		i = b.firstAfter(p, n, 0)
	}
	if i > 0 {
		last, _ = b.cutCell(n.item(i - 1))
	}
	return base + i, last, i > 0
}

// at returns the cell at an index.
func (b *btree) at(index int) cell {
	_, c, _ := b.seek(&probe{index: index}, new(path))
	return c
}

// search returns the number of cells before a probe.
func (b *btree) search(p probe) int {
	index, _, _ := b.seek(&p, new(path))
	return index
}

// find returns the cell with a key and its index, or else the index at which it belongs.
func (b *btree) find(key *probe, nodes *path) (c cell, index int, found bool) {
	index, c, ok := b.seek(key, nodes)
	if ok && c.rank == key.rank && b.equal(c.name, key.name) {
		return c, index - 1, true
	}
	return cell{}, index, false
}

// prefetchGroup is the most pages that are announced together.
const prefetchGroup = 128

// prefetchPaths announces, level by level, the pages in which up to prefetchGroup probes lie.
func (b *btree) prefetchPaths(count int, probeAt func(i int) probe) {
	if count < 2 || b.level == 0 {
		return
	}
	type descent struct {
		probe
		at   ref
		base int
	}
	paths := make([]descent, count)
	ids := make([]PageID, 0, count)
	for i := range paths {
		paths[i] = descent{probe: probeAt(i), at: b.root}
	}
	for level := b.level; level > 0; level-- {
		var n node
		var loaded ref
		ids = ids[:0]
		for i := range paths {
			p := &paths[i]
			if p.at != loaded {
				b.load(&n, p.at, level)
				loaded = p.at
			}
			p.at, p.base = b.descend(&p.probe, &n, p.base)
			if !p.at.buffered {
				ids = append(ids, p.at.page)
			}
		}
		slices.Sort(ids)
		b.prefetch(slices.Compact(ids))
	}
}

// prefetchChildren announces the children [from, to) of a branch.
func (b *btree) prefetchChildren(n *node, from, to int, wanted func(ref) bool) {
	if to-from < 2 {
		return
	}
	ids := make([]PageID, 0, to-from)
	for i := from; i < to; i++ {
		if r := n.child(i); !r.buffered && wanted(r) {
			ids = append(ids, r.page)
		}
	}
	b.prefetch(ids)
}

func anyChild(ref) bool { return true }

// walk is an iteration over the cells [from, to).
type walk struct {
	from, to int
	backward bool
	// complete says that the caller expects to read every element. Otherwise prefetching starts
	// small and doubles, so that stopping early wastes little.
	complete bool
	window   int
}

// walk yields cells with their indexes.
func (b *btree) walk(w walk, yield func(int, cell) bool) {
	w.window = 1
	if w.complete {
		w.window = prefetchGroup
	}
	if w.from < w.to {
		b.walkNode(&w, b.root, b.level, 0, yield)
	}
}

func (b *btree) walkNode(w *walk, r ref, level, base int, yield func(int, cell) bool) bool {
	var n node
	b.load(&n, r, level)
	from := max(w.from-base, 0)
	to := min(w.to-base, r.count)
	if level == 0 {
		return b.walkLeaf(w, &n, from, to, base, r.overflow, yield)
	}
	first, firstBase := n.childAt(from)
	last := first
	lastBase := firstBase
	if to > firstBase+n.count(first) {
		last, lastBase = n.childAt(to - 1)
	}
	for announced := 0; first <= last; announced-- {
		if announced == 0 {
			announced = min(w.window, last-first+1)
			if w.backward {
				b.prefetchChildren(&n, last+1-announced, last+1, anyChild)
			} else {
				b.prefetchChildren(&n, first, first+announced, anyChild)
			}
			if level == 1 {
				w.window = min(2*w.window, prefetchGroup)
			}
		}
		i := first
		childBase := firstBase
		if w.backward {
			i = last
			childBase = lastBase
			last--
			if last >= first {
				lastBase -= n.count(last)
			}
		} else {
			firstBase += n.count(first)
			first++
		}
		if !b.walkNode(w, n.child(i), level-1, base+childBase, yield) {
			return false
		}
	}
	return true
}

func (b *btree) walkLeaf(w *walk, n *node, from, to, base int, overflow bool, yield func(int, cell) bool) bool {
	if overflow && w.complete {
		var ids []PageID
		b.overflowParts(n.items(from, to), func(p part) { ids = p.appendIDs(ids) })
		b.prefetch(ids)
	}
	for k := range to - from {
		i := from + k
		if w.backward {
			i = to - 1 - k
		}
		if c, _ := b.cutCell(n.item(i)); !yield(base+i, c) {
			return false
		}
	}
	return true
}
