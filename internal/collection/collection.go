package collection

import (
	"encoding/binary"
	"iter"
	"slices"
)

// Collection is a sequence of elements, addressed by index or by name. It works on the encoded form:
// a change makes a modified copy of the inline value or of the affected pages. Elements that were
// returned earlier therefore stay valid. Indexes must be within bounds.
//
// A collection in pages buffers its changes until [Collection.Save], shares them with copies of the
// struct, and reports errors through [Abort]. It must not be changed during an iteration.
type Collection struct {
	typ     Type
	changed bool
	data    []byte
	start   int // the offset of the first element
	count   int
	tree    *tree // nil if the collection is inline
}

// New returns an empty collection.
func New(t Type) Collection { return Collection{typ: t} }

// Type returns the collection's type.
func (c *Collection) Type() Type {
	if c.typ == expiringHash {
		return Hash
	}
	return c.typ
}

// Len returns the number of elements.
func (c *Collection) Len() int { return c.count }

// Changed reports whether the collection was modified since New or Open.
func (c *Collection) Changed() bool { return c.changed }

// Bytes returns the stored form of an inline collection that is not empty.
func (c *Collection) Bytes() []byte { return c.data }

// Paged reports whether the elements are in pages.
func (c *Collection) Paged() bool { return c.tree != nil }

// Size returns about how many bytes the encoded elements take.
func (c *Collection) Size() int {
	if c.tree != nil {
		return c.tree.main.root.bytes
	}
	return len(c.data)
}

// edited records a change to the tree.
func (c *Collection) edited() {
	c.changed = true
	c.count = c.tree.main.root.count - c.tree.expired
}

// offset returns where the element at an index starts.
func (c *Collection) offset(index int) int {
	if index == c.count {
		return len(c.data)
	}
	return c.typ.skip(c.data, c.start, index)
}

// At returns the element at an index.
func (c *Collection) At(index int) (e Element) {
	if c.tree != nil {
		found := c.tree.main.at(index)
		return c.tree.main.element(&found)
	}
	c.typ.read(c.data, c.offset(index), &e)
	return e
}

// All yields all elements with their indexes.
func (c *Collection) All() iter.Seq2[int, Element] {
	return func(yield func(int, Element) bool) {
		if t := c.tree; t != nil {
			t.walkLive(walk{to: c.count}, func(i int, c cell) bool { return yield(i, t.main.element(&c)) })
			return
		}
		var e Element
		for i, at := 0, c.start; i < c.count; i++ {
			at = c.typ.read(c.data, at, &e)
			if !yield(i, e) {
				return
			}
		}
	}
}

// Slice returns the elements in [from, to).
func (c *Collection) Slice(from, to int) []Element {
	if c.tree != nil {
		return c.tree.appendRange(nil, from, to)
	}
	elements := make([]Element, to-from)
	at := c.offset(from)
	for i := range elements {
		at = c.typ.read(c.data, at, &elements[i])
	}
	return elements
}

// Search returns the index of the first element for which reached is true, or Len if there is none.
// In a sorted set or stream, reached must stay true from there on, and must not depend on Value.
func (c *Collection) Search(reached func(Element) bool) int {
	if c.tree != nil && c.typ.sorted() {
		return c.tree.main.search(probe{kind: beforeMatch, element: reached})
	}
	for i, e := range c.All() {
		if reached(e) {
			return i
		}
	}
	return c.count
}

// Find returns the first element with a name and its index, which is -1 if there is none.
func (c *Collection) Find(name []byte) (e Element, index int) {
	if c.tree != nil {
		return c.findPaged(name)
	}
	data := c.data
	at := c.start
	paired := c.typ.paired()
	for i := range c.count {
		from, to := partAt(data, at)
		// Names tend to share a prefix, so the last byte rules out most.
		if n := len(name); to-from == n && (n == 0 || data[to-1] == name[n-1]) && string(data[from:to]) == string(name) {
			c.typ.read(data, at, &e)
			return e, i
		}
		at = to
		if paired {
			_, at = partAt(data, at)
		}
	}
	return e, -1
}

func (c *Collection) findPaged(name []byte) (e Element, index int) {
	if c.typ == List {
		for i := range c.Occurrences(name, false, c.count) {
			return c.At(i), i
		}
		return e, -1
	}
	e, index = c.tree.get(name)
	if index >= 0 && c.typ == SortedSet {
		index = c.tree.main.indexOf(&e, new(path))
	}
	return e, index
}

// Splice replaces the elements in [from, to). The caller preserves the type's order and uniqueness.
// A hash or set in pages puts the new elements in its own order.
func (c *Collection) Splice(from, to int, elements ...Element) {
	if from == to && len(elements) == 0 {
		return
	}
	if c.tree != nil {
		c.tree.splice(from, to, elements)
		c.edited()
		return
	}
	if c.typ == Hash && slices.ContainsFunc(elements, hasTTL) {
		c.recode(expiringHash)
	}
	head := c.offset(from)
	tail := c.typ.skip(c.data, head, to-from)
	next := c.successor(c.count-(to-from)+len(elements), len(c.data)-(tail-head)+maxSize(elements))
	next.data = append(next.data, c.data[c.start:head]...)
	for i := range elements {
		next.data = c.typ.appendElement(next.data, &elements[i])
	}
	next.data = append(next.data, c.data[tail:]...)
	*c = next
}

// DeleteAt removes the elements at indexes, which must be strictly ascending.
func (c *Collection) DeleteAt(indexes ...int) {
	if len(indexes) == 0 {
		return
	}
	if c.tree != nil {
		c.tree.deleteAt(indexes)
		c.edited()
		return
	}
	next := c.successor(c.count-len(indexes), len(c.data))
	at := c.start
	passed := 0
	for _, index := range indexes {
		end := c.typ.skip(c.data, at, index-passed)
		next.data = append(next.data, c.data[at:end]...)
		at = c.typ.skip(c.data, end, 1)
		passed = index + 1
	}
	next.data = append(next.data, c.data[at:]...)
	*c = next
}

// successor returns a collection with only a header, and capacity for size bytes of elements.
func (c *Collection) successor(count, size int) Collection {
	data := binary.AppendUvarint(append(make([]byte, 0, maxHeader+size), formatInline), uint64(count))
	if c.typ == expiringHash {
		data[0] = formatExpiring
		data = appendTime(data, 0)
	}
	return Collection{typ: c.typ, changed: true, data: data, start: len(data), count: count}
}
