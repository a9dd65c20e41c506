package collection

import (
	"encoding/binary"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	stubHeader = 9               // the format and the TreeID
	stubRoot   = 1 + entryHeader // the level and the ref of a root
	// shrinkFactor is how far below the limits a tree must be to go back inline.
	shrinkFactor = 4
)

// OpenPaged is like [Open], but also accepts the stub of a tree, unless pages is nil. It reads no page.
// The caller must defer [Recover] before it uses the collection.
func OpenPaged(t Type, value []byte, pages Pages) (Collection, error) {
	if pages == nil || !t.isCollection() || !IsStub(value) {
		return Open(t, value)
	}
	id, main, scores, err := parseStub(t, value)
	if err != nil {
		return Collection{}, err
	}
	tr := newTree(t, pages)
	tr.id, tr.main.root, tr.main.level, tr.scores.root, tr.scores.level = id, main.ref, main.level, scores.ref, scores.level
	return Collection{typ: t, count: main.count, tree: tr}, nil
}

// IsStub reports whether the value of a collection refers to a tree.
func IsStub(value []byte) bool { return len(value) > 0 && value[0] == formatTree }

// StubSize returns the length of a type's stubs, or -1 if it has none.
func StubSize(t Type) int {
	switch {
	case t == SortedSet:
		return stubHeader + 2*stubRoot
	case t.isCollection():
		return stubHeader + stubRoot
	}
	return -1
}

// Stat returns the number of elements in a stored collection and about how many bytes it takes,
// including its pages. It reads no page.
func Stat(t Type, value []byte) (count, size int, err error) {
	if !t.isCollection() || !IsStub(value) {
		c, err := Open(t, value)
		return c.count, len(value), err
	}
	_, main, scores, err := parseStub(t, value)
	return main.count, len(value) + main.bytes + scores.bytes, err
}

type storedRoot struct {
	ref
	level int
}

func parseStub(t Type, value []byte) (id TreeID, main, scores storedRoot, err error) {
	var roots [2]storedRoot
	n := 1
	if t == SortedSet {
		n = 2
	}
	if len(value) != stubHeader+n*stubRoot {
		return 0, main, scores, invalid("the reference to its tree has the wrong size")
	}
	id = TreeID(binary.BigEndian.Uint64(value[1:]))
	for i := range n {
		data := value[stubHeader+i*stubRoot:]
		r := storedRoot{refAt(data[1:]), int(data[0])}
		if roots[i] = r; id == 0 || r.level > maxLevel || r.buffered || r.count <= 0 || r.count > r.bytes || r.count != roots[0].count {
			return 0, main, scores, invalid("the reference to its tree is damaged")
		}
	}
	return id, roots[0], roots[1], nil
}

func (t *tree) stub() []byte {
	stub := binary.BigEndian.AppendUint64(append(make([]byte, 0, stubHeader+2*stubRoot), formatTree), uint64(t.id))
	if stub = appendRef(append(stub, byte(t.main.level)), t.main.root); t.hasScores() {
		stub = appendRef(append(stub, byte(t.scores.level)), t.scores.root)
	}
	return stub
}

// Prepare is the part of [Collection.Save] that writes nothing: it moves the collection into or out
// of a tree, which may reorder a hash or set. Afterwards Save fails only if pages does. To save
// several collections or none, prepare all of them first.
func (c *Collection) Prepare(pages Pages) (err error) {
	if pages == nil && c.tree == nil {
		return nil
	}
	defer Recover(&err)
	switch t := c.tree; {
	case t == nil:
		if pages.Limits().Exceeded(&kv.Entry{Value: c.data, ContentType: c.typ.ContentType()}) && c.count > 0 {
			t = newTree(c.typ, pages)
			t.rebuild(c.Slice(0, c.count))
			*c = Collection{typ: c.typ, changed: true, count: c.count, tree: t}
		}
	case t.main.root.bytes <= min(t.limits.Soft, t.limits.Hard)/shrinkFactor:
		*c = c.inline()
	default:
		t.checkFreed()
	}
	return nil
}

// inline returns a changed inline collection with the same elements.
func (c *Collection) inline() Collection {
	next := Collection{typ: c.typ, changed: true}
	next.Splice(0, 0, c.Slice(0, c.count)...)
	return next
}

// Save writes the changed pages, and returns the value to store under the collection's key, or nil if
// the key must be deleted. pages may be nil if the collection is inline, which it then stays. The
// collection remains usable.
func (c *Collection) Save(pages Pages) (value []byte, err error) {
	if err := c.Prepare(pages); err != nil || c.count == 0 {
		return nil, err
	}
	if c.tree == nil {
		return c.data, nil
	}
	return c.tree.save()
}

func (t *tree) save() (stub []byte, err error) {
	defer Recover(&err)
	t.flush()
	return t.stub(), nil
}

// Clone returns a changed copy that shares no tree with c, to be saved in pages, which may be nil.
// The copy is in memory until then.
func (c *Collection) Clone(pages Pages) Collection {
	if c.tree == nil || pages == nil {
		return c.inline()
	}
	t := newTree(c.typ, pages)
	t.rebuild(c.Slice(0, c.count))
	return Collection{typ: c.typ, changed: true, count: c.count, tree: t}
}
