package origin

import (
	"errors"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
)

func TestLaterReadsFollowOneThatNeedsTheExecutor(t *testing.T) {
	t.Parallel()
	read := opkind.NewRead([]byte("k"), true)
	value := kv.Result{Entry: kv.Entry{Value: []byte("v")}}
	ops := []kv.Op{read, read, opkind.NewRead([]byte("other"), true), read, read, read}
	results := []kv.Result{value, {Err: claim.ErrClaimed}, value, value, {Err: kv.ErrNotFound}, {Err: peer.ErrLater}}
	d := new(Diverter)
	diverted := d.choose(ops, results, []int{0, 1, 2, 3, 4, 5})
	if len(diverted) != 1 {
		t.Fatalf("%d keys go to the executor, want 1", len(diverted))
	}
	if want := []int{1, 3, 4}; !slices.Equal(diverted[0].indexes, want) {
		t.Fatalf("the reads %v go to the executor, want %v", diverted[0].indexes, want)
	}

	// They must not inherit its outage.
	diverted[0].err = format.ErrJournalDown
	d.collect(t.Context(), ops, results, diverted[0])
	if !errors.Is(results[1].Err, format.ErrJournalDown) {
		t.Errorf("the read that needs the executor has the error %v, want %v", results[1].Err, format.ErrJournalDown)
	}
	if string(results[3].Entry.Value) != "v" || !errors.Is(results[4].Err, kv.ErrNotFound) {
		t.Errorf("the later reads have the results %v, want those from the replicas", results[3:5])
	}
}
