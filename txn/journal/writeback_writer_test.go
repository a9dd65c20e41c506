package journal

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

func TestCheckpointStoresEverythingAndEmptiesTheJournal(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commit(values{"idle": spilling, somePage: "1"})
	e.commitBusy(values{"busy": "2"})
	e.checkpoint()
	e.expectStored(values{"idle": spilling, somePage: "1", "busy": "2"})
	e.expectClaimed("idle", false)
	e.expectCached("idle", false)
	e.expectClaimed("busy", true)

	segment := e.Journal.Spans[0].Key(0)
	e.commit(nil)
	e.expectStored(values{string(segment): ""})
	if e.Journal.Bytes != 0 {
		t.Errorf("the journal has %d bytes, want 0", e.Journal.Bytes)
	}
}

func TestFailedWriteBackKeepsItsRecords(t *testing.T) {
	t.Parallel()
	want := values{"a": "1", "b": "2", somePage: "3"}
	for failing := range want {
		e := firstExecutor(t)
		e.commit(want)
		e.stores.fail(failing)
		e.checkpoint()
		if err := e.Writer.Err(); !errors.Is(err, format.ErrWriteBack) {
			t.Errorf("Err = %v after the write of %q failed, want ErrWriteBack", err, failing)
		}
		e.expectAfterCrash(want)
	}
}

func TestFailedWriteBackSaysCommittedOnlyOfCommits(t *testing.T) {
	t.Parallel()
	for _, committed := range []bool{false, true} {
		e := firstExecutor(t)
		e.key("a")
		if committed {
			e.commit(values{"a": "1"})
		}
		e.stores.fail("a")
		e.checkpoint()
		if logged := e.log.String(); e.Writer.Err() == nil || logged == "" || strings.Contains(logged, "committed") != committed {
			t.Errorf("committed: %t; Err = %v, and the log has %q", committed, e.Writer.Err(), logged)
		}
	}
}

func TestNextWriteBackRepeatsFailedWrites(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	want := values{"a": "1", somePage: "2"}
	e.commit(want)
	e.stores.fail("a", somePage)
	e.checkpoint()
	e.stores.fail()
	e.checkpoint()
	must(t, e.Writer.Err())
	e.expectStored(want)
}

func TestNextWriteBackRepeatsWritesThatWereSkippedInAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := firstExecutor(t)
		want := values{}
		for id := range collection.PageID(2 * pagesAtOnce) {
			want[string(format.PageKey(nil, someTree, id+1))] = "1"
		}
		e.commit(want)
		e.stores.before = func(*kv.Op) error { return kv.ErrUnavailable }
		e.checkpoint()
		e.stores.fail()
		e.checkpoint()
		e.expectStored(want)
	})
}

func TestCommitDuringAWriteBackStaysInTheJournal(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commitBusy(values{"a": "old", somePage: "old"})
	e.startCheckpoint()
	want := values{"a": "new", somePage: "new"}
	e.commit(want)
	e.finishWriteBack()
	e.expectAfterCrash(want)
}

func TestKeyOrPageWrittenDuringItsWriteBackStaysDirty(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commitBusy(values{"a": "old", somePage: "old"})
	e.startCheckpoint()
	want := values{"a": "new", somePage: "new"}
	e.commitBusy(want) // A release would store even a clean key.
	e.finishWriteBack()
	e.checkpoint()
	e.expectAfterCrash(want)
}

func TestWriteBackOfKeysKeepsTheRecordsOfPages(t *testing.T) {
	t.Parallel()
	for _, value := range []string{"in the head", spilling} {
		e := firstExecutor(t)
		e.commit(values{"a": "1", somePage: value})
		must(t, e.Writer.ReleaseKeys(t.Context()))
		e.expectStored(values{"a": "1", somePage: ""})
		e.expectAfterCrash(values{somePage: value})
	}
}

func TestOnlyOneWriteBackRunsAtATime(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commit(values{someHeader: handedOff})
	e.startCheckpoint()
	e.startCheckpoint()
	e.Writer.HurryTrees()
	e.Writer.StartIfUrgent(t.Context())
	if len(e.spawned) != 1 {
		t.Errorf("%d write-backs have started, want 1", len(e.spawned))
	}
}

func TestWantedCommitStartsACheckpoint(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commit(values{somePage: "1"})
	e.Writer.Want(e.Journal.Seq)
	e.Writer.StartIfUrgent(t.Context())
	e.finishWriteBack()
	e.expectStored(values{somePage: "1"})
}

func TestJournalStopsGrowingWhileWriteBacksFail(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commit(values{"a": "1"})
	e.stores.fail("a")
	e.checkpoint()
	must(t, e.Writer.Stuck())
	e.Journal.Logged += 5 * maxLogBytes
	if err := e.Writer.Stuck(); !errors.Is(err, errInjected) {
		t.Errorf("Stuck = %v with a long journal, want the write-back's error", err)
	}
}

func TestGrowthDuringACheckpointIsNotSettled(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	space := e.Writer.cfg.Space
	e.commit(values{"a": "1"})
	space.Grown = 10
	e.startCheckpoint()
	space.Grown = 30
	e.finishWriteBack()
	if space.Settled != 10 {
		t.Errorf("Settled = %d, want the 10 bytes from before the checkpoint", space.Settled)
	}
}

func TestLargeUndeliveredResultKeepsItsRecord(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const large = 300 << 10
		e := firstExecutor(t)
		e.commitRecord(Record{Items: resultItem(7, large)})
		e.Sessions.Restore(loggedResult(7, large), e.Journal.Seq, e.Store.Memory)
		e.checkpoint()
		e.commit(nil)
		e.successor().expectResults(7)
	})
}
