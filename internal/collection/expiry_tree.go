package collection

import (
	"bytes"
	"cmp"
	"slices"
)

// A hash in pages has each TTL in its field's cell, and again in a second B+tree that is ordered by time.

const (
	// expiryMark starts the expiry time in a cell. It is not the header of any valid part.
	expiryMark = 1
	// sparseRatio is the ratio of hidden to visible fields above which a scan finds a visible one faster than liveAt.
	sparseRatio = 256
)

// hides reports whether a cell is an expired field.
func (t *tree) hides(c *cell) bool { return c.expires != 0 && c.expires <= t.now }

func (t *tree) expire(now int64) int {
	if t.expiries.root.count > 0 && t.times.first <= now {
		t.expired = t.expiries.search(probe{kind: beforeRank, rank: uint64(now) + 1})
		t.now = now
	}
	return t.expired
}

// expiring returns the elements that have a TTL, in the order of the second B+tree.
func expiring(elements []Element) (found []Element) {
	for _, e := range elements {
		if hasTTL(e) {
			found = append(found, e)
		}
	}
	slices.SortFunc(found, func(a, b Element) int {
		return cmp.Or(cmp.Compare(a.Expires, b.Expires), bytes.Compare(a.Name, b.Name))
	})
	return found
}

// reindex updates the second B+tree for a field whose expiry time has changed. 0 stands for none.
func (t *tree) reindex(name []byte, old, next int64, nodes *path) {
	if old == next {
		return
	}
	if old != 0 {
		t.expiries.discard(&Element{Name: name, Expires: old}, nodes)
		if old <= t.now {
			t.expired--
		}
	}
	if next != 0 {
		t.expiries.insert(&Element{Name: name, Expires: next}, nodes)
		if next <= t.now {
			t.expired++
		}
	}
	if t.expired < 0 || t.expired > t.expiries.root.count || t.expired > t.main.root.count {
		t.inconsistent()
	}
}

// prefetchExpiries announces where the TTLs of fields are in the second B+tree.
func (t *tree) prefetchExpiries(names [][]byte) {
	if t.expiries.level == 0 || len(names) < 2 {
		return
	}
	var fields []Element
	var nodes path
	for _, name := range names {
		if c, _, _ := t.main.find(new(t.main.keyOf(&Element{Name: name})), &nodes); c.expires != 0 {
			fields = append(fields, Element{Name: name, Expires: c.expires})
		}
	}
	t.expiries.prefetchElements(fields)
}

// reclaim removes up to limit expired fields, and fewer if their names are long.
func (t *tree) reclaim(limit int) {
	const maxNameBytes = 128 << 10
	var fields []Element
	size := 0
	t.expiries.walk(walk{to: min(limit, t.expired)}, func(_ int, c cell) bool {
		fields = append(fields, t.expiries.element(&c))
		size += c.name.len()
		return size < maxNameBytes
	})
	var nodes path
	for group := range slices.Chunk(fields, prefetchGroup) {
		t.main.prefetchElements(group)
		for i := range group {
			t.main.discard(&group[i], &nodes)
		}
	}
	t.expiries.splice(0, len(fields), run{}, &nodes)
	t.expired -= len(fields)
}

// measureExpiries reads the times that the stub needs.
func (t *tree) measureExpiries() {
	n := t.expiries.root.count
	t.times = expiryRange{}
	if n > 0 {
		t.times.first = int64(t.expiries.at(0).rank)
	}
	if n > t.main.root.count {
		t.inconsistent()
	} else if n > 0 && n == t.main.root.count {
		t.times.last = int64(t.expiries.at(n - 1).rank)
	}
}

// walkLive walks the main B+tree forward, with indexes that do not count expired fields.
func (t *tree) walkLive(w walk, yield func(int, cell) bool) {
	if t.expired == 0 || w.from >= w.to {
		t.main.walk(w, yield)
		return
	}
	seen := 0
	t.main.walk(walk{to: t.main.root.count, complete: w.complete}, func(_ int, c cell) bool {
		if t.hides(&c) {
			return true
		}
		seen++
		if seen <= w.from {
			return true
		}
		return yield(seen-1, c) && seen < w.to
	})
}

// pickLive is Collection.Pick while fields are hidden.
func (t *tree) pickLive(indexes []int, yield func(Element) bool) {
	if live := t.main.root.count - t.expired; t.expired > sparseRatio*live {
		t.walkLive(walk{to: live}, func(i int, c cell) bool {
			for ; len(indexes) > 0 && indexes[0] == i; indexes = indexes[1:] {
				if !yield(t.main.element(&c)) {
					return false
				}
			}
			return len(indexes) > 0
		})
		return
	}
	for group := range slices.Chunk(indexes, prefetchGroup) {
		t.prefetchIndexes(group)
		for _, index := range group {
			if !yield(t.main.element(new(t.liveAt(index)))) {
				return
			}
		}
	}
}

// liveAt maps the indexes below the number of visible fields one-to-one to those fields, in no particular
// order. The nth field to have expired stands for the nth cell after those indexes, which may have expired too.
func (t *tree) liveAt(index int) cell {
	c := t.main.at(index)
	for steps := 0; t.hides(&c); steps++ {
		n := t.expiries.indexOf(&Element{Name: t.content(c.name), Expires: c.expires}, new(path))
		if n >= t.expired || steps == t.expired {
			t.inconsistent()
		}
		c = t.main.at(t.main.root.count - t.expired + n)
	}
	return c
}
