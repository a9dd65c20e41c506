package journal

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

func TestOnlyOneRivalReplacesAnExecutor(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	rival := New(e.Store, ownJournal, &e.Journal.Head)
	e.successor()
	if _, err := rival.Fence(t.Context(), "n2"); !errors.Is(err, kv.ErrRefused) {
		t.Errorf("the second Fence returns %v, want ErrRefused", err)
	}
}

func TestFenceReportsThatACrashedExecutorMayHaveLeftClaims(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commit(values{"a": "1"})
	unclean, err := New(e.Store, ownJournal, &e.Journal.Head).Fence(t.Context(), "n2")
	if err != nil || !unclean {
		t.Errorf("Fence = %t, %v; want true", unclean, err)
	}
}

func TestFenceRejectsAHeadOfALaterFormat(t *testing.T) {
	t.Parallel()
	store := &storage.Store{Node: segmentStore{values: map[string][]byte{string(format.HeadKey(0)): {99}}}}
	if _, err := New(store, 0, &format.Head{}).Fence(t.Context(), "n1"); err == nil {
		t.Error("Fence has accepted format 99, want an error")
	}
}

func TestVerifyNeedsAReadOfItsOwnEpoch(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	head := string(format.HeadKey(ownJournal))
	must(t, e.Journal.Verify(e.read(head)))
	if err := e.Journal.Verify(&kv.Result{Err: errInjected}); !errors.Is(err, errInjected) {
		t.Errorf("Verify = %v after a failed read, want its error", err)
	}
	e.successor()
	if err := e.Journal.Verify(e.read(head)); !errors.Is(err, ErrDeposed) {
		t.Errorf("Verify = %v after a takeover, want ErrDeposed", err)
	}
}

func TestReceiptCountsNoMoreDurableReplicasThanHaveAnswered(t *testing.T) {
	t.Parallel()
	j := Journal{Receipt: kv.Receipt{Durable: 3}}
	must(t, j.Verify(&kv.Result{Receipt: kv.Receipt{Answered: 2}}))
	if j.Receipt.Durable != 2 {
		t.Errorf("Durable = %d after two answers, want 2", j.Receipt.Durable)
	}
}

func TestTimeHidesSkewButFollowsACorrectedClock(t *testing.T) {
	t.Parallel()
	const last = 1 << 40
	e := firstExecutor(t)
	e.commitRecord(Record{Items: new(format.Rope), Now: last})
	j := e.successor().Journal
	for now, want := range map[int64]int64{last + 1: last + 1, last - 1: last, last / 2: last / 2} {
		if got := j.Monotonic(now); got != want {
			t.Errorf("Monotonic(%d) = %d, want %d", now, got, want)
		}
	}
}
