package journal

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

func (e *testExecutor) tryCommit(ctx context.Context) error {
	return e.Journal.Commit(ctx, e.Journal.Prepare(Record{Items: resultItem(1, 1)}))
}

func TestDeposedExecutorCannotCommit(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.successor()
	if err := e.tryCommit(t.Context()); !errors.Is(err, ErrDeposed) {
		t.Errorf("Commit = %v after a takeover, want ErrDeposed", err)
	}
}

func TestFailedCommitIsDoubtfulUnlessAllStoresWereFull(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err      error
		answered int
		want     bool
	}{{kv.ErrFull, 0, false}, {kv.ErrFull, 1, true}, {kv.ErrUnavailable, 0, true}} {
		synctest.Test(t, func(t *testing.T) {
			e := firstExecutor(t)
			e.stores.before = func(*kv.Op) error { return c.err }
			e.stores.receipt.Answered = c.answered
			if err := e.tryCommit(t.Context()); !errors.Is(err, c.err) || e.Journal.Doubtful != c.want {
				t.Errorf("with %d answers, Commit = %v and Doubtful = %t; want %v and %t", c.answered, err, e.Journal.Doubtful, c.err, c.want)
			}
		})
	}
}

func TestShutdownDoesNotInterruptACommit(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	must(t, firstExecutor(t).tryCommit(ctx))
}

func TestCommitStaysAboveAllPagesThatWereRead(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	highest := e.Journal.Seq + 100
	e.Journal.StayAbove(highest)
	e.Journal.StayAbove(highest - 50)
	e.commit(nil)
	if e.Journal.Seq <= highest {
		t.Errorf("Seq = %d, want more than %d", e.Journal.Seq, highest)
	}
}

func TestSuccessorLearnsThatTreesExist(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commitRecord(Record{Items: new(format.Rope), Trees: true})
	if !e.successor().Journal.Trees {
		t.Error("Trees = false, want true")
	}
}

func TestRecordWithOnlyStagedItemsIsAWrite(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	items := resultItem(7, 1)
	staged := e.Journal.NewSpan(items.Len())
	must(t, StoreSpan(t.Context(), e.Store, staged, items))
	e.commitRecord(Record{Items: new(format.Rope), Staged: &staged})
	if j := e.Journal; j.LastWrite != j.Seq {
		t.Errorf("LastWrite = %d, want %d", j.LastWrite, j.Seq)
	}
	e.commit(nil)
	e.successor().expectResults(7)
}

func TestResultsAreCarriedOnceWhenTheirRecordsAreDropped(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commitRecord(Record{Items: resultItem(7, 1)})
	e.checkpoint()
	if !e.Journal.GivesUpResults() {
		t.Error("GivesUpResults = false after a checkpoint, want true")
	}
	e.commitRecord(Record{Items: new(format.Rope), Carried: []format.LoggedResult{loggedResult(7, 1)}})
	next := e.successor()
	if e.Journal.GivesUpResults() || next.Journal.GivesUpResults() {
		t.Error("GivesUpResults = true after the commit, want false for the executor and its successor")
	}
	next.expectResults(7)
}
