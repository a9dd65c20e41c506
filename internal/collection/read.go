package collection

import (
	"iter"
	"slices"
)

// This file has the reads that spare a tree from visiting elements that the caller does not need.

// Range yields the elements in [from, to), for a caller that expects to read all of them.
func (c *Collection) Range(from, to int) iter.Seq[Element] {
	return func(yield func(Element) bool) {
		if t := c.tree; t != nil {
			t.walkLive(walk{from: from, to: to, complete: true}, func(_ int, c cell) bool { return yield(t.main.element(&c)) })
			return
		}
		var e Element
		for i, at := from, c.offset(from); i < to; i++ {
			at = c.typ.read(c.data, at, &e)
			if !yield(e) {
				return
			}
		}
	}
}

// Backward is [Collection.Range] from the last element to the first. It is not for hashes.
func (c *Collection) Backward(from, to int) iter.Seq[Element] {
	return func(yield func(Element) bool) {
		if t := c.tree; t != nil {
			t.main.walk(walk{from: from, to: to, backward: true, complete: true}, func(_ int, c cell) bool { return yield(t.main.element(&c)) })
			return
		}
		offsets := make([]int, to-from)
		at := c.offset(from)
		for i := range offsets {
			offsets[i] = at
			at = c.typ.skip(c.data, at, 1)
		}
		var e Element
		for _, at := range slices.Backward(offsets) {
			c.typ.read(c.data, at, &e)
			if !yield(e) {
				return
			}
		}
	}
}

// elements yields the cells in [from, to) that are not hidden.
func (b *btree) elements(from, to int) iter.Seq[Element] {
	return func(yield func(Element) bool) {
		b.walk(walk{from: from, to: to, complete: true}, func(_ int, c cell) bool { return b.hides(&c) || yield(b.element(&c)) })
	}
}

// Pick yields the elements at ascending indexes, which may repeat. While fields are hidden, each index
// stands for another visible one, but not in their order.
func (c *Collection) Pick(indexes []int) iter.Seq[Element] {
	return func(yield func(Element) bool) {
		if c.tree != nil && c.tree.expired > 0 {
			c.tree.pickLive(indexes, yield)
			return
		}
		var e Element
		at := c.start
		passed := 0
		for i, index := range indexes {
			if c.tree != nil && i%prefetchGroup == 0 {
				c.tree.prefetchIndexes(indexes[i:min(i+prefetchGroup, len(indexes))])
			}
			switch {
			case index < passed:
			case c.tree != nil:
				e = c.At(index)
			default:
				at = c.typ.read(c.data, c.typ.skip(c.data, at, index-passed), &e)
			}
			passed = index + 1
			if !yield(e) {
				return
			}
		}
	}
}

// Occurrences yields the indexes of a name among the first limit elements, or the last if backward is
// set, starting at that end.
func (c *Collection) Occurrences(name []byte, backward bool, limit int) iter.Seq[int] {
	from := 0
	to := min(limit, c.count)
	if backward {
		from = c.count - to
		to = c.count
	}
	return func(yield func(int) bool) {
		if t := c.tree; t != nil {
			t.main.walk(walk{from: from, to: to, backward: backward}, func(i int, c cell) bool { return !t.equal(c.name, name) || yield(i) })
			return
		}
		var e Element
		var found []int
		for i, at := from, c.offset(from); i < to; i++ {
			at = c.typ.read(c.data, at, &e)
			if string(e.Name) != string(name) {
				continue
			}
			switch {
			case backward:
				found = append(found, i)
			case !yield(i):
				return
			}
		}
		for _, i := range slices.Backward(found) {
			if !yield(i) {
				return
			}
		}
	}
}

// SearchScore is [Collection.Search] in a sorted set, for a predicate that needs no names.
func (c *Collection) SearchScore(reached func(score float64) bool) int {
	if c.tree != nil {
		return c.tree.main.search(probe{kind: beforeScore, score: reached})
	}
	return c.Search(func(e Element) bool { return reached(e.Score) })
}

// Get is [Collection.Find] without the index, which costs a large sorted set a second lookup. It is
// not for lists.
func (c *Collection) Get(name []byte) (e Element, found bool) {
	var index int
	if c.tree != nil {
		e, index = c.tree.get(name)
	} else {
		e, index = c.Find(name)
	}
	return e, index >= 0
}

// GetAll yields the element of each name that exists, with the name's index in names. It is not for lists.
func (c *Collection) GetAll(names [][]byte) iter.Seq2[int, Element] {
	return func(yield func(int, Element) bool) {
		if c.tree == nil || c.scanIsCheaper(names) {
			for i, m := range c.FindAll(names) {
				if m.Index >= 0 && !yield(i, m.Element) {
					return
				}
			}
			return
		}
		for i, name := range names {
			if i%prefetchGroup == 0 {
				c.tree.prefetchNames(names[i:min(i+prefetchGroup, len(names))])
			}
			if e, found := c.Get(name); found && !yield(i, e) {
				return
			}
		}
	}
}

// scanIsCheaper reports whether reading a whole tree is cheaper than looking up each name.
func (c *Collection) scanIsCheaper(names [][]byte) bool {
	return len(names) > max(fewNames, c.count/2) && !c.tree.main.root.overflow
}

// PositionEnd is the end of the space of [Position].
const PositionEnd = 1 << 32

// Scan returns the elements of a hash, set or sorted set in pages whose Position is in [from, next).
// It chooses next so that there are count elements, more if positions collide, and fewer at PositionEnd or
// while fields are hidden.
func (c *Collection) Scan(from uint64, count int) (elements iter.Seq[Element], next uint64) {
	b := c.tree.byName()
	first := b.search(probe{kind: beforeRank, rank: from})
	end := b.root.count
	if count < end-first {
		next = b.at(first+count-1).rank + 1
		end = b.search(probe{kind: beforeRank, rank: next})
		if next <= from || end < first+count {
			c.tree.abortDamaged(invalid("tree %d is damaged: its elements are out of order", c.tree.id))
		}
	}
	if end == b.root.count {
		next = PositionEnd
	}
	return b.elements(first, end), next
}

// Names returns the names of elements.
func Names(elements []Element) [][]byte {
	names := make([][]byte, len(elements))
	for i := range elements {
		names[i] = elements[i].Name
	}
	return names
}
