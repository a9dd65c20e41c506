package txn

import (
	"encoding/binary"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// Another journal may have written the page. The stores would ignore a write-back with a lower sequence number.
func TestCommitIsNumberedAboveAFetchedPage(t *testing.T) {
	t.Parallel()
	e, _ := loggedHandoff(t, 1)
	pageSeq := e.journal.Seq + 100
	stored := append(binary.BigEndian.AppendUint64(nil, pageSeq), "page"...)
	e.newBatch().fetchedPage(format.PageKey(nil, handedTree+1, 1), &kv.Result{Entry: kv.Entry{Value: stored}})
	if err := e.commit(t.Context(), e.prepare(new(format.Rope), nil, 0)); err != nil {
		t.Fatal(err)
	}
	if e.journal.Seq <= pageSeq {
		t.Errorf("the commit has sequence number %d, want one above %d", e.journal.Seq, pageSeq)
	}
}
