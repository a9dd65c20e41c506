package collection

import "slices"

// fewNames is the most names that get one scan each. More share a single scan through a map.
const fewNames = 8

// Match is the result of a lookup by name.
type Match struct {
	Element
	Index int // -1 if the name is missing
}

// FindAll looks up each of names, in at most linear time overall. It is not for lists.
func (c *Collection) FindAll(names [][]byte) []Match {
	matches := make([]Match, len(names))
	if len(names) <= fewNames || (c.tree != nil && !c.scanIsCheaper(names)) {
		for i, name := range names {
			if c.tree != nil && i%prefetchGroup == 0 {
				group := names[i:min(i+prefetchGroup, len(names))]
				c.tree.prefetchNames(group)
				c.tree.prefetchRanks(group)
			}
			matches[i].Element, matches[i].Index = c.Find(name)
		}
		return matches
	}
	wanted := make(map[string]*Match, len(names))
	for i, name := range names {
		matches[i].Index = -1
		wanted[string(name)] = &matches[i]
	}
	for i, e := range c.All() {
		if m := wanted[string(e.Name)]; m != nil {
			*m = Match{e, i}
		}
	}
	for i, name := range names { // a name may be repeated
		matches[i] = *wanted[string(name)]
	}
	return matches
}

// Delete removes the elements with the given names, and returns how many existed. It is not for lists.
func (c *Collection) Delete(names ...[]byte) int {
	if before := c.count; c.tree != nil {
		c.tree.delete(names)
		if c.tree.main.root.count-c.tree.expired != before {
			c.edited()
		}
		return before - c.count
	}
	var indexes []int
	for _, m := range c.FindAll(names) {
		if m.Index >= 0 {
			indexes = append(indexes, m.Index)
		}
	}
	slices.Sort(indexes)
	indexes = slices.Compact(indexes)
	c.DeleteAt(indexes...)
	return len(indexes)
}

// Filter decides whether next is stored. old is the element with the same name, if it exists.
type Filter func(next, old Element, exists bool) bool

// Always is the Filter that stores every element.
func Always(_, _ Element, _ bool) bool { return true }

// IfMissing is the Filter that replaces nothing.
func IfMissing(_, _ Element, exists bool) bool { return !exists }

// Put adds or replaces, in turn, each element that passes the filter. It is not for lists.
func (c *Collection) Put(filter Filter, elements ...Element) (added, replaced int) {
	before := c.count
	stored := 0
	switch {
	case c.tree != nil:
		stored = c.tree.put(filter, elements)
		if stored > 0 {
			c.edited()
		}
	case len(elements) > fewNames:
		stored = c.putMany(filter, elements)
	default:
		for _, e := range elements {
			if old, index := c.Find(e.Name); filter(e, old, index >= 0) {
				c.putOne(e, index)
				stored++
			}
		}
	}
	added = c.count - before
	return added, stored - added
}

// putOne stores e, whose name is at index, or missing if that is negative.
func (c *Collection) putOne(e Element, index int) {
	to := index
	switch {
	case c.typ.sorted():
		to = c.Search(func(other Element) bool { return other.Score >= e.Score && Compare(other, e) >= 0 })
	case index < 0:
		to = c.count
	}
	switch {
	case index < 0:
		c.Splice(to, to, e)
	case to == index || to == index+1:
		c.Splice(index, index+1, e)
	default:
		c.move(index, to, &e)
	}
}

// move removes the element at index from, and inserts e before the one that was at index to.
func (c *Collection) move(from, to int, e *Element) {
	gap := c.offset(from)
	at := c.offset(to)
	gapEnd := c.typ.skip(c.data, gap, 1)
	next := c.successor(c.count, len(c.data)+scoreBytes)
	if at <= gap {
		next.data = c.typ.appendElement(append(next.data, c.data[c.start:at]...), e)
		next.data = append(append(next.data, c.data[at:gap]...), c.data[gapEnd:]...)
	} else {
		next.data = append(append(next.data, c.data[c.start:gap]...), c.data[gapEnd:at]...)
		next.data = append(c.typ.appendElement(next.data, e), c.data[at:]...)
	}
	*c = next
}

// putMany decodes and encodes the collection once for all elements.
func (c *Collection) putMany(filter Filter, elements []Element) (stored int) {
	indexes := make(map[string]int, len(elements))
	for _, e := range elements {
		indexes[string(e.Name)] = -1
	}
	all := make([]Element, 0, c.count+len(elements))
	for i, e := range c.All() {
		all = append(all, e)
		if indexes[string(e.Name)] < 0 {
			indexes[string(e.Name)] = i
		}
	}
	for _, e := range elements {
		switch i := indexes[string(e.Name)]; {
		case i >= 0 && filter(e, all[i], true):
			all[i] = e
		case i < 0 && filter(e, Element{}, false):
			indexes[string(e.Name)] = len(all)
			all = append(all, e)
		default:
			continue
		}
		stored++
	}
	if stored > 0 {
		if c.typ.sorted() {
			slices.SortFunc(all, Compare)
		}
		c.Splice(0, c.count, all...)
	}
	return stored
}
