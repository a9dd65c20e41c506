package format

import (
	"bytes"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// Release 85f0f7e wrote odd tree IDs, headers without a journal, and small claim numbers.
func TestStoredFormsOfLevel1BelongToJournalZero(t *testing.T) {
	t.Parallel()
	const tree = collection.TreeID(0x3f00_0000_0000_0001)
	stored := []byte{5, 2, 1, 'k'}
	for _, page := range []kv.Entry{{Value: stored}, {Deleted: true}} {
		page.Key = PageKey(nil, tree, 0)
		if holder := HolderOf(&page); holder != 0 {
			t.Errorf("the header %+v gives journal %d", page, holder)
		}
	}
	if h, err := DecodeTreeHeader(stored); err != nil || !bytes.Equal(h.Encode(), stored) {
		t.Errorf("got %+v, %v", h, err)
	}
	if id := (claim.ID{Epoch: 9, Number: 1 << 40}); id.Foreign(0) || !id.Foreign(1) || (claim.ID{}).Foreign(1) {
		t.Error("an old claim belongs to journal 0, and an outgrown key's to any")
	}
	for j := range claim.Journal(claim.Journals) {
		if tree := NewTreeID(j); tree == 0 || creatorOf(tree) != j {
			t.Errorf("journal %d has created the tree %x", j, tree)
		}
	}
}
