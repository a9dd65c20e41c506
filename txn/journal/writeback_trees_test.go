package journal

import (
	"errors"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
)

func (e *testExecutor) startHandoff() {
	e.Writer.HurryTrees()
	e.Writer.StartIfUrgent(e.t.Context())
}

func TestHandoffStoresAndDropsOnlyItsTree(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commit(values{someHeader: handedOff, somePage: "1", otherPage: "2", "a": "3"})
	must(t, e.Writer.ReleaseKeys(t.Context()))
	e.startHandoff()
	e.finishWriteBack()
	e.expectStored(values{someHeader: handedOff, somePage: "1", otherPage: ""})
	e.expectCached(someHeader, false)
	e.expectCached(somePage, false)
	e.expectCached(otherPage, true)
	if !slices.Equal(e.leftTrees, []collection.TreeID{someTree}) {
		t.Errorf("the trees %v have left, want only %d", e.leftTrees, someTree)
	}
	e.expectAfterCrash(values{otherPage: "2"})
}

func TestTreeLeavesOnlyOnceAllOfItIsStored(t *testing.T) {
	t.Parallel()
	want := values{someHeader: handedOff, somePage: "1"}
	for failing := range want {
		e := firstExecutor(t)
		e.commit(want)
		e.stores.fail(failing)
		e.checkpoint()
		e.expectStored(values{someHeader: ""})
		if len(e.leftTrees) > 0 {
			t.Errorf("the tree has left although the write of %q failed, want it to stay", failing)
		}
		e.stores.fail()
		e.checkpoint()
		e.expectStored(want)
	}
}

func TestHeaderStaysDirtyUntilItsTreeLeavesTheCache(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commit(values{someHeader: handedOff, somePage: "1"})
	e.startHandoff()
	e.runWriteBack()
	e.Writer.Advance(<-e.Writer.Progressed())
	if e.page(somePage).Dirty || !e.page(someHeader).Dirty {
		t.Errorf("the page is dirty: %t, and the header: %t; want only the header", e.page(somePage).Dirty, e.page(someHeader).Dirty)
	}
}

func TestHandoffDoesNotHideAFailedWriteBack(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commit(values{"a": "1"})
	e.stores.fail("a")
	e.checkpoint()
	e.commit(values{someHeader: handedOff})
	e.startHandoff()
	e.finishWriteBack()
	if err := e.Writer.Err(); !errors.Is(err, errInjected) {
		t.Errorf("Err = %v after a handoff, want the error of the key's write-back", err)
	}
}

func TestCheckpointDoesNotRestoreAHeaderThatItHasOnlyRead(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commit(values{someHeader: handedOff})
	e.checkpoint()
	e.page(someHeader)
	e.stores.set(someHeader, nil) // The other journal frees the tree.
	e.commit(values{otherPage: "1"})
	e.checkpoint()
	e.expectStored(values{someHeader: ""})
}
