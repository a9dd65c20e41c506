package collection

import (
	"bytes"
	"cmp"
	"slices"
)

const (
	// A new tree is filled in steps of about this many elements or bytes.
	buildElements, buildBytes = 2048, 128 << 10
	// elementMemory is what an element takes in a slice and while its cell is encoded, beside its contents.
	elementMemory = 128
	// contentCopies is how often contents are in memory until they are in pages: as cells, a draft and pages.
	contentCopies = 4
)

// Build returns a changed collection of count elements, which must be in the type's order and have no TTLs.
// pages may be nil. A large collection is written to a new tree in steps, so that it needs little memory
// beside its pages. reserve is told that memory first, and may call [Abort].
func Build(t Type, count int, at func(index int) Element, pages Pages, reserve func(bytes int)) Collection {
	size := 0
	for i := range count {
		e := at(i)
		size += 1 + len(e.Name) + len(e.Value)
	}
	if pages == nil || !pages.Limits().needPages(count, size) {
		reserve(count*elementMemory + size)
		elements := make([]Element, count)
		for i := range elements {
			elements[i] = at(i)
		}
		c := New(t)
		c.Splice(0, 0, elements...)
		return c
	}
	const orderBytes = 8
	reserve(count*orderBytes + min(count, buildElements)*elementMemory + min(size, buildBytes)*contentCopies)
	tr := newTree(t, pages)
	tr.main.fill(count, at)
	if tr.hasScores() {
		tr.scores.fill(count, at)
	}
	return Collection{typ: t, changed: true, count: count, tree: tr}
}

// needPages reports whether Prepare would move a collection of at least that size into pages.
func (l Limits) needPages(count, size int) bool {
	exceedsSoft := size > l.Soft && count > manyElements
	return exceedsSoft || l.exceedsRewrite(size)
}

// fill adds elements to an empty B+tree, and writes its pages.
func (b *btree) fill(count int, at func(index int) Element) {
	if b.hashed() {
		at = inHashOrder(count, at)
	}
	step := make([]Element, 0, min(count, buildElements))
	size := 0
	for i := range count {
		e := at(i)
		step = append(step, e)
		size += len(e.Name) + len(e.Value)
		if len(step) == cap(step) || size >= buildBytes || i == count-1 {
			b.splice(b.root.count, b.root.count, b.encode(step), new(path))
			b.flush()
			step = step[:0]
			size = 0
		}
	}
}

// inHashOrder returns the same elements in the order of a hashed B+tree.
func inHashOrder(count int, at func(index int) Element) func(index int) Element {
	type ranked struct{ position, index uint32 }
	order := make([]ranked, count)
	for i := range order {
		order[i] = ranked{Position(at(i).Name), uint32(i)}
	}
	slices.SortFunc(order, func(x, y ranked) int {
		if x.position != y.position {
			return cmp.Compare(x.position, y.position)
		}
		return bytes.Compare(at(int(x.index)).Name, at(int(y.index)).Name)
	})
	return func(index int) Element { return at(int(order[index].index)) }
}

// Inline returns the inline form of a collection that is not empty. size is its expected length.
func (c *Collection) Inline(size int) []byte {
	next := New(c.Type())
	if c.HasTTLs() { // the header depends on all of them
		next.Splice(0, 0, c.Slice(0, c.count)...)
		return next.data
	}
	next = next.successor(c.count, size)
	for e := range c.Range(0, c.count) {
		next.data = next.typ.appendElement(next.data, &e)
	}
	return next.data
}
