package collection

import (
	"bytes"
	"cmp"
	"slices"
)

// This file implements the methods of a Collection on its one or two B+trees.

func (t *tree) hasScores() bool { return t.scores.layout != nil }

// byName returns the B+tree in which names are looked up.
func (t *tree) byName() *btree {
	if t.hasScores() {
		return &t.scores
	}
	return &t.main
}

// hashed reports whether the cells are in the order of Position.
func (l *layout) hashed() bool { return l.rankBytes == positionBytes }

// encode returns the cells of elements, which it puts in order if the B+tree is hashed.
func (b *btree) encode(elements []Element) run {
	r := run{data: make([]byte, 0, min(maxSize(elements), 1<<20))}
	if !b.hashed() {
		for i := range elements {
			r = b.add(r, b.rankOf(&elements[i]), &elements[i])
		}
		return r
	}
	type ranked struct {
		rank  uint64
		index int
	}
	order := make([]ranked, len(elements))
	for i := range elements {
		order[i] = ranked{b.rankOf(&elements[i]), i}
	}
	slices.SortFunc(order, func(x, y ranked) int {
		if x.rank != y.rank {
			return cmp.Compare(x.rank, y.rank)
		}
		return bytes.Compare(elements[x.index].Name, elements[y.index].Name)
	})
	for _, o := range order {
		r = b.add(r, o.rank, &elements[o.index])
	}
	return r
}

// rebuild replaces the tree with a new one. The old pages are freed with their tree.
func (t *tree) rebuild(elements []Element) {
	t.id = 0
	t.buffer = nil
	t.blobs = nil
	t.freed = nil
	t.now = 0
	t.expired = 0
	for _, b := range [...]*btree{&t.main, &t.scores, &t.expiries} {
		if b.layout == &expiriesLayout {
			elements = expiring(elements)
		}
		b.root = ref{}
		b.level = 0
		if b.layout != nil {
			b.splice(0, 0, b.encode(elements), new(path))
		}
	}
}

// appendRange appends the elements [from, to). It allocates as it reads, because counts may be damaged.
func (t *tree) appendRange(elements []Element, from, to int) []Element {
	elements = slices.Grow(elements, min(to-from, 1024))
	t.walkLive(walk{from: from, to: to, complete: true}, func(_ int, c cell) bool {
		elements = append(elements, t.main.element(&c))
		return true
	})
	return elements
}

// get returns the element with a name, and its index in byName or else -1.
func (t *tree) get(name []byte) (Element, int) {
	b := t.byName()
	key := b.keyOf(&Element{Name: name})
	c, index, found := b.find(&key, new(path))
	if !found || t.hides(&c) {
		return Element{}, -1
	}
	if c.name.overflow {
		return b.withName(&c, slices.Clone(name)), index
	}
	return b.element(&c), index
}

// indexOf returns the index of an element that must be in a B+tree.
func (b *btree) indexOf(e *Element, nodes *path) int {
	key := b.keyOf(e)
	_, index, found := b.find(&key, nodes)
	if !found {
		b.inconsistent()
	}
	return index
}

// discard removes an element that must be in a B+tree.
func (b *btree) discard(e *Element, nodes *path) {
	index := b.indexOf(e, nodes)
	b.splice(index, index+1, run{}, nodes)
}

// insert adds an element that must not be in a B+tree.
func (b *btree) insert(e *Element, nodes *path) {
	key := b.keyOf(e)
	index, _, _ := b.seek(&key, nodes)
	b.store(index, index, key.rank, e, nodes)
}

func (b *btree) prefetchElements(elements []Element) {
	b.prefetchPaths(len(elements), func(i int) probe { return b.keyOf(&elements[i]) })
}

func (t *tree) prefetchNames(names [][]byte) {
	b := t.byName()
	b.prefetchPaths(len(names), func(i int) probe { return b.keyOf(&Element{Name: names[i]}) })
}

// prefetchRanks announces where those of names that exist are in the order of a sorted set.
func (t *tree) prefetchRanks(names [][]byte) {
	if !t.hasScores() || len(names) < 2 {
		return
	}
	var members []Element
	for _, name := range names {
		if e, index := t.get(name); index >= 0 {
			members = append(members, e)
		}
	}
	t.main.prefetchElements(members)
}

// store replaces the cells [from, to) with an element.
func (b *btree) store(from, to int, rank uint64, e *Element, nodes *path) {
	b.splice(from, to, b.add(run{data: make([]byte, 0, 32+min(len(e.Name)+len(e.Value), b.pageSize))}, rank, e), nodes)
}

// put stores the elements that pass the filter, and returns their number.
func (t *tree) put(filter Filter, elements []Element) (stored int) {
	var nodes path
	for i := range elements {
		if i%prefetchGroup == 0 && len(elements) > 1 {
			group := elements[i:min(i+prefetchGroup, len(elements))]
			t.byName().prefetchElements(group)
			if t.hasScores() {
				t.main.prefetchElements(group)
				t.prefetchRanks(Names(group))
			} else if t.expiries.level > 0 {
				t.expiries.prefetchElements(expiring(group))
				t.prefetchExpiries(Names(group))
			}
		}
		if t.putOne(filter, &elements[i], &nodes) {
			stored++
		}
	}
	return stored
}

func (t *tree) putOne(filter Filter, e *Element, nodes *path) bool {
	b := t.byName()
	key := b.keyOf(e)
	c, from, exists := b.find(&key, nodes)
	old := Element{}
	to := from
	if exists {
		to++
	}
	exists = exists && !t.hides(&c)
	if exists {
		old = b.withName(&c, e.Name)
	}
	if !filter(*e, old, exists) {
		return false
	}
	b.store(from, to, key.rank, e, nodes)
	if t.hasScores() {
		if exists {
			t.main.discard(&old, nodes)
		}
		t.main.insert(e, nodes)
	} else if b.expiring {
		t.reindex(e.Name, c.expires, e.Expires, nodes)
	}
	return true
}

// delete removes the elements with the given names.
func (t *tree) delete(names [][]byte) {
	var nodes path
	b := t.byName()
	for i, name := range names {
		if i%prefetchGroup == 0 {
			group := names[i:min(i+prefetchGroup, len(names))]
			t.prefetchNames(group)
			t.prefetchRanks(group)
			t.prefetchExpiries(group)
		}
		key := b.keyOf(&Element{Name: name})
		c, index, found := b.find(&key, &nodes)
		if !found || t.hides(&c) {
			continue
		}
		b.splice(index, index+1, run{}, &nodes)
		if t.hasScores() {
			old := b.withName(&c, name)
			t.main.discard(&old, &nodes)
		}
		t.reindex(name, c.expires, 0, &nodes)
	}
}

func (t *tree) splice(from, to int, elements []Element) {
	count := t.main.root.count
	switch kept := count - (to - from); {
	case kept == 0:
		t.rebuild(elements)
	case t.main.rankBytes == 0:
		var cells run
		if len(elements) > 0 {
			cells = t.main.encode(elements)
		}
		t.main.splice(from, to, cells, new(path))
	case t.hasScores() && kept < (to-from)/2: // cheaper than looking up each removed member
		t.rebuild(t.appendRange(append(t.appendRange(nil, 0, from), elements...), to, count))
	default:
		t.remove(from, to)
		t.put(Always, elements)
	}
}

// remove deletes the elements [from, to).
func (t *tree) remove(from, to int) {
	const batch = 32 * prefetchGroup
	var nodes path
	if t.expiries.root.count > 0 {
		t.delete(Names(t.appendRange(nil, from, to)))
		return
	}
	for start := from; t.hasScores() && start < to; start += batch {
		for group := range slices.Chunk(t.appendRange(nil, start, min(start+batch, to)), prefetchGroup) {
			t.scores.prefetchElements(group)
			for i := range group {
				t.scores.discard(&group[i], &nodes)
			}
		}
	}
	t.main.splice(from, to, run{}, &nodes)
}

func (t *tree) prefetchIndexes(indexes []int) {
	t.main.prefetchPaths(len(indexes), func(i int) probe { return probe{index: indexes[i]} })
}

// deleteAt removes runs of adjacent elements, starting with the last.
func (t *tree) deleteAt(indexes []int) {
	for announced := len(indexes); len(indexes) > 0; {
		last := len(indexes) - 1
		if last < announced {
			announced = max(0, len(indexes)-prefetchGroup)
			t.prefetchIndexes(indexes[announced:])
		}
		first := last
		for first > 0 && indexes[first-1] == indexes[first]-1 {
			first--
		}
		t.remove(indexes[first], indexes[last]+1)
		indexes = indexes[:first]
	}
}
