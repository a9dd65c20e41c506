package command

import (
	"bytes"
	"cmp"

	"github.com/thunderdb/thunderdb/internal/collection"
)

// Redis 7.2's default limits for its compact encodings. They determine OBJECT ENCODING, the order of
// a set of integers, and whether a scan returns everything at once.
const (
	maxIntSet          = 512
	maxListpackFields  = 512
	maxListpackMembers = 128
	maxListpackElement = 64   // bytes
	maxListpackList    = 8192 // bytes
)

// encodingOf returns the encoding that Redis would choose for a collection's current contents.
func encodingOf(c *collection.Collection) string {
	switch {
	case c.Type() == collection.Stream:
		return "stream"
	case isIntSet(c):
		return "intset"
	case c.HasTTLs() && fitsListpack(c):
		return "listpackex"
	case fitsListpack(c):
		return "listpack"
	case c.Type() == collection.List:
		return "quicklist"
	case c.Type() == collection.SortedSet:
		return "skiplist"
	}
	return "hashtable"
}

func fitsListpack(c *collection.Collection) bool {
	if c.Type() == collection.List {
		return c.Size()+c.Len() <= maxListpackList
	}
	limit := maxListpackMembers
	if c.Type() == collection.Hash {
		limit = maxListpackFields
	}
	if c.Len() > limit {
		return false
	}
	for _, e := range c.All() {
		if max(len(e.Name), len(e.Value)) > maxListpackElement {
			return false
		}
	}
	return true
}

func isIntSet(c *collection.Collection) bool {
	return c.Type() == collection.Set && c.Len() <= maxIntSet && c.Len() == c.Search(notInteger)
}

func notInteger(e collection.Element) bool {
	_, err := ParseInt(e.Name)
	return err != nil
}

// compareIntegers orders names that are integers in canonical form.
func compareIntegers(a, b collection.Element) int {
	x := a.Name
	y := b.Name
	switch {
	case x[0] == '-' && y[0] == '-':
		x, y = y, x
	case x[0] == '-' || y[0] == '-':
		return cmp.Compare(x[0], y[0])
	}
	return cmp.Or(cmp.Compare(len(x), len(y)), bytes.Compare(x, y))
}
