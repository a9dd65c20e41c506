package journal

import (
	"errors"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// commitPadding makes a replay read the earlier and the later records in different steps.
func (e *testExecutor) commitPadding() {
	e.t.Helper()
	for range segmentsAtOnce + 1 {
		e.commitRecord(Record{Items: resultItem(1, tailBytes)})
	}
}

// commitHistory commits changes that build on each other, of which the first are written back. It returns the final values.
func (e *testExecutor) commitHistory() values {
	e.t.Helper()
	e.commitBusy(values{"a": spilling + "1", somePage: spilling + "1"})
	e.checkpoint()
	e.commit(values{"a": spilling + "12", somePage: spilling + "12", "early": "2", otherPage: "2"})
	e.commitPadding()
	e.commit(values{"a": spilling + "123", somePage: spilling + "123", "late": "3"})
	return values{"a": spilling + "123", somePage: spilling + "123", "early": "2", otherPage: "2", "late": "3"}
}

// cacheLimits make a replay empty its cache always, once, and never.
var cacheLimits = []int{0, 2*len(spilling) + 7*cache.SlotBytes/2, ampleCache}

func TestTakeoverRecoversAllCommitsAndReleasesTheirKeys(t *testing.T) {
	t.Parallel()
	for _, limit := range cacheLimits {
		first := firstExecutor(t)
		want := first.commitHistory()
		e := first.successor()
		e.cacheLimit = limit
		must(t, e.takeOver())
		for name := range want {
			e.expectClaimed(name, false)
		}
		if !slices.Contains(e.changedPages, somePage) {
			t.Errorf("the replay has reported changes of %q, want %q among them", e.changedPages, somePage)
		}
		e.checkpoint()
		e.expectStored(want)
	}
}

// failEachOperation fails each operation of a takeover in turn. The takeover must fail, and the next one must
// recover the values that prepare has returned.
func failEachOperation(t *testing.T, cacheLimit int, prepare func(*testExecutor) values) {
	t.Helper()
	for after := 0; !t.Failed(); after++ {
		first := firstExecutor(t)
		want := prepare(first)
		e := first.successor()
		e.cacheLimit = cacheLimit
		e.Store.Memory = work.NewPool(func() int { return 64 << 10 }) // Keys and pages are then read in several steps.
		failed := e.stores.failOnce(after)
		err := e.takeOver()
		if !failed() {
			must(t, err)
			return
		}
		if err == nil {
			t.Errorf("with a cache of %d bytes, the takeover has ignored the failure of operation %d, want an error", cacheLimit, after)
		}
		e.successor().expectRecovered(want)
	}
}

func TestTakeoverThatFailsAtAnyOperationLosesNothing(t *testing.T) {
	t.Parallel()
	for _, limit := range cacheLimits {
		failEachOperation(t, limit, (*testExecutor).commitHistory)
	}
}

func TestReplayStaysWithinItsCacheWhileAValueGrows(t *testing.T) {
	t.Parallel()
	first := firstExecutor(t)
	first.commit(values{somePage: "1"})
	first.commitPadding()
	first.commit(values{somePage: spilling})
	e := first.successor()
	e.cacheLimit = len(spilling) / 2
	must(t, e.Run(t.Context()))
	e.expectCached(somePage, false)
	e.expectStored(values{somePage: spilling})
}

func TestReplayStaysWithinItsCacheWhileItReloadsKeys(t *testing.T) {
	t.Parallel()
	first := firstExecutor(t)
	first.commit(values{"a": spilling})
	e := first.successor()
	e.cacheLimit = len(spilling) / 2
	must(t, e.Run(t.Context()))
	e.expectCached("a", false)
}

func TestReplayedPagesSurviveASecondCrash(t *testing.T) {
	t.Parallel()
	for _, value := range []string{"in the head", spilling} {
		first := firstExecutor(t)
		first.commit(values{somePage: value})
		e := first.successor()
		must(t, e.takeOver())
		e.expectAfterCrash(values{somePage: value})
	}
}

func TestReplayLeavesKeysAloneThatNoLongerHaveItsClaims(t *testing.T) {
	t.Parallel()
	for name, id := range map[string]claim.ID{
		"overwritten":                {},
		"claimed by another journal": {Epoch: 5, Number: otherJournal.Mark(1)},
		"handed back":                {Number: ownJournal.Mark(1)},
	} {
		e := firstExecutor(t)
		e.commit(values{name: "old"})
		entry := kv.Entry{Value: []byte("new")}
		claimed := id != claim.ID{}
		if claimed {
			entry = (&claim.Claim{ID: id, Entry: entry}).Stored()
		}
		e.stores.set(name, &entry)
		e.expectAfterCrash(values{name: "new"})
		e.expectClaimed(name, claimed)
	}
}

func TestReplayStopsAtTheClaimOfASuccessor(t *testing.T) {
	t.Parallel()
	first := firstExecutor(t)
	first.commit(values{"a": "1"})
	deposed := first.successor()
	last := deposed.successor()
	must(t, last.takeOver())
	last.commit(values{"a": "2"})
	if err := deposed.takeOver(); !errors.Is(err, ErrDeposed) {
		t.Errorf("the deposed executor's takeover returns %v, want ErrDeposed", err)
	}
	last.expectAfterCrash(values{"a": "2"})
}

func TestReplaySkipsTheRecordsThatAreWrittenBack(t *testing.T) {
	t.Parallel()
	first := firstExecutor(t)
	first.commitRecord(Record{Items: resultItem(1, 1)})
	first.commit(values{somePage: "1", "a": "1"})
	first.startCheckpoint()
	first.commitRecord(Record{Items: resultItem(2, 1)}) // It keeps the earlier records in the head.
	first.finishWriteBack()
	first.commit(nil)
	e := first.successor()
	e.stores.fail("a", somePage)
	e.expectResults(2)
}

func TestReplayStoresALeavingHeaderOnlyAfterAllItsPages(t *testing.T) {
	t.Parallel()
	first := firstExecutor(t)
	want := values{someHeader: handedOff, somePage: "1"}
	first.commit(want)
	e := first.successor()
	e.cacheLimit = 0
	must(t, e.takeOver())
	e.expectStored(values{someHeader: ""})
	e.checkpoint()
	e.expectStored(want)
}

// storeOnlyHeader leaves what a replay sees if its predecessor completes a handoff between the reads of a page and its header.
func (e *testExecutor) storeOnlyHeader() values {
	e.t.Helper()
	want := values{someHeader: handedOff, somePage: "1"}
	e.commit(want)
	must(e.t, e.Store.Do(e.t.Context(), storage.PageOp(&e.page(someHeader).Entry, e.Journal.Seq)).Err)
	return want
}

func TestReplayCachesNothingOfATreeThatHasLeft(t *testing.T) {
	t.Parallel()
	for _, pageIsStored := range []bool{false, true} {
		first := firstExecutor(t)
		first.storeOnlyHeader()
		if pageIsStored {
			first.checkpoint()
		}
		e := first.successor()
		must(t, e.takeOver())
		e.expectCached(somePage, false)
		e.expectCached(someHeader, false)
	}
	failEachOperation(t, ampleCache, (*testExecutor).storeOnlyHeader)
}
