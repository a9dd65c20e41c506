package resp

import (
	"bytes"
	"slices"
	"testing"
)

// oneString lends itself.
type oneString []byte

func (s oneString) Lends(data []byte) bool { return &data[0] == &s[0] }

func TestChunksCopyOnlyWhatIsNotLent(t *testing.T) {
	t.Parallel()
	lent, other := bytes.Repeat([]byte("$1\r\n"), 20_000), bytes.Repeat([]byte("_\r\n"), 20_000)
	replies := []Value{Null(), Bulk(lent), Bulk(other), Array(Bulk(lent), Null(), Bulk(other)), Pairs(Bulk(other), Double(1))}
	for range 10_000 {
		replies = append(replies, Null(), Double(0.5))
	}
	want := Array(replies...)
	c := Chunks{Lender: oneString(lent)}
	if cost := c.Cost(want); cost != want.Size()-2*len(lent) {
		t.Errorf("a reply of %d bytes with %d lent ones costs %d", want.Size(), 2*len(lent), cost)
	}
	c.Value(want)
	head, tail := c.Parts()
	checkSame(t, "parts", EncodedParts(head, tail), want)
	if shared := slices.DeleteFunc(tail, func(part []byte) bool { return &part[0] != &lent[0] }); len(shared) != 2 {
		t.Errorf("%d parts refer to the lent string, want 2", len(shared))
	}
}
