package collection

import (
	"cmp"
	"encoding/binary"
	"math"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	stubHeader = 9               // the format and the TreeID
	stubRoot   = 1 + entryHeader // the level and the ref of a root
	// expiringStubSize is that of a hash with field TTLs.
	expiringStubSize = stubHeader + 2*stubRoot + 3*timeBytes
	// shrinkFactor is how far below the limits a tree must be to go back inline.
	shrinkFactor = 4
)

// OpenPaged is like [Open], but also accepts the stub of a tree, unless pages is nil. It reads no page.
// The caller must defer [Recover] before it uses the collection.
func OpenPaged(t Type, value []byte, pages Pages) (Collection, error) {
	if pages == nil || !t.isCollection() || !IsStub(value) {
		return Open(t, value)
	}
	id, main, second, err := parseStub(t, value)
	if err != nil {
		return Collection{}, err
	}
	tr := newTree(t, pages)
	tr.id = id
	tr.main.root = main.ref
	tr.main.level = main.level
	if t == SortedSet {
		tr.scores.root = second.ref
		tr.scores.level = second.level
	} else if second.count > 0 {
		tr.expiries.root = second.ref
		tr.expiries.level = second.level
		tr.times = rangeOf(value)
	}
	return Collection{typ: t, count: main.count, tree: tr}, nil
}

// IsStub reports whether the value of a collection refers to a tree.
func IsStub(value []byte) bool { return len(value) > 0 && value[0] == formatTree }

// IsStubSize reports whether a type has stubs of some length.
func IsStubSize(t Type, size int) bool {
	if t == SortedSet {
		return size == stubHeader+2*stubRoot
	}
	if t == Hash && size == expiringStubSize {
		return true
	}
	return t.isCollection() && size == stubHeader+stubRoot
}

// Stat returns the number of elements in a stored collection and about how many bytes it takes,
// including its pages. It reads no page.
func Stat(t Type, value []byte) (count, size int, err error) {
	if !t.isCollection() || !IsStub(value) {
		c, err := Open(t, value)
		return c.count, len(value), err
	}
	_, main, second, err := parseStub(t, value)
	return main.count, len(value) + main.bytes + second.bytes, err
}

type storedRoot struct {
	ref
	level int
}

func parseStub(t Type, value []byte) (id TreeID, main, second storedRoot, err error) {
	var roots [2]storedRoot
	if !IsStubSize(t, len(value)) {
		return 0, main, second, invalid("the reference to its tree has the wrong size")
	}
	id = TreeID(binary.BigEndian.Uint64(value[1:]))
	for i := range min(len(roots), (len(value)-stubHeader)/stubRoot) {
		data := value[stubHeader+i*stubRoot:]
		r := storedRoot{refAt(data[1:]), int(data[0])}
		roots[i] = r
		matches := r.count == roots[0].count || (t == Hash && r.count < roots[0].count)
		if id == 0 || r.level > maxLevel || r.buffered || r.count <= 0 || r.count > r.bytes || !matches {
			return 0, main, second, invalid("the reference to its tree is damaged")
		}
	}
	return id, roots[0], roots[1], nil
}

func (t *tree) stub() []byte {
	stub := binary.BigEndian.AppendUint64(append(make([]byte, 0, stubHeader+2*stubRoot), formatTree), uint64(t.id))
	stub = appendRef(append(stub, byte(t.main.level)), t.main.root)
	if t.hasScores() {
		stub = appendRef(append(stub, byte(t.scores.level)), t.scores.root)
	} else if t.expiries.root.count > 0 {
		stub = appendRef(append(stub, byte(t.expiries.level)), t.expiries.root)
		stub = appendTime(appendTime(appendTime(stub, t.times.first), t.times.last), 0)
	}
	return stub
}

// Prepare is the part of [Collection.Save] that writes nothing: it moves the collection into or out
// of a tree, which may reorder a hash or set. Afterwards Save fails only if pages does. To save
// several collections or none, prepare all of them first.
func (c *Collection) Prepare(pages Pages) (err error) {
	if c.typ == expiringHash && c.count > 0 && c.inlineRange().first == 0 {
		c.recode(Hash)
	}
	if pages == nil && c.tree == nil {
		return nil
	}
	defer Recover(&err)
	switch t := c.tree; {
	case t == nil:
		l := pages.Limits()
		tooLarge := l.Exceeded(&kv.Entry{Value: c.data, ContentType: c.Type().ContentType()}) || l.exceedsRewrite(len(c.data))
		if tooLarge && c.count > 0 {
			*c = c.paged(pages)
		}
	case t.main.root.bytes <= min(t.limits.Soft, t.limits.Hard, cmp.Or(t.limits.Rewrite, math.MaxInt))/shrinkFactor:
		*c = c.inline()
	default:
		t.checkFreed()
	}
	if c.tree != nil {
		c.tree.measureExpiries()
	}
	return nil
}

// paged returns a changed collection with the same elements in a new tree.
func (c *Collection) paged(pages Pages) Collection {
	t := newTree(c.Type(), pages)
	t.rebuild(c.Slice(0, c.count))
	return Collection{typ: c.Type(), changed: true, count: c.count, tree: t}
}

// inline returns a changed inline collection with the same elements.
func (c *Collection) inline() Collection {
	next := Collection{typ: c.Type(), changed: true}
	next.Splice(0, 0, c.Slice(0, c.count)...)
	return next
}

// Save writes the changed pages, and returns the value to store under the collection's key, or nil if
// the key must be deleted. pages may be nil if the collection is inline, which it then stays. The
// collection remains usable. The entry of a hash then needs [SetKeyExpiry].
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
	return c.paged(pages)
}
