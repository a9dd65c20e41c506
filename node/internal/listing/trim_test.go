package listing

import (
	"context"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// grownClaims is an executor whose keys all have values of 1,000 bytes.
type grownClaims struct {
	Reader
	reads int
}

func (*grownClaims) HasExecutor() bool { return true }

func (g *grownClaims) ReadClaimed(_ context.Context, keys ...[]byte) []kv.Result {
	g.reads += len(keys)
	return slices.Repeat([]kv.Result{{Entry: kv.Entry{Value: make([]byte, 1000)}}}, len(keys))
}

func TestValuesOfClaimedKeysShortenThePage(t *testing.T) {
	t.Parallel()
	next := namespace.ID(2).Key([]byte{3})
	for order, cursor := range map[peer.ScanOrder]string{
		peer.ByPartition:     place{30, next}.cursor(),
		peer.ByKey:           sortedCursor(derived.Ascending, next),
		peer.ByKeyDescending: sortedCursor(derived.Descending, slices.Concat(next, []byte{0})),
	} {
		page := Page{Complete: true}
		for i := range 60 {
			c := claim.Claim{Entry: kv.Entry{Key: []byte{byte(i)}}}
			page.Entries = append(page.Entries, Listed{Entry: c.Stored(), DB: 2, Position: uint64(10 * i)})
		}
		executor := new(grownClaims)
		ls := Lister{Reader: executor}
		if _, err := ls.resolveClaims(t.Context(), &ListRequest{Values: true, Bytes: 3000, Order: order}, &page); err != nil {
			t.Fatal(err)
		}
		if len(page.Entries) != 3 || page.Complete || page.Cursor != cursor {
			t.Errorf("got %d keys, cursor %q, complete %v; want 3 keys and %q", len(page.Entries), page.Cursor, page.Complete, cursor)
		}
		if executor.reads > 32 {
			t.Errorf("read %d keys, although the first batch filled the page", executor.reads)
		}
	}
}
