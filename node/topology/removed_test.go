package topology

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/ring"
)

// outlive makes n1, n2 and n3 forget a member that is down, and then admit n5. After that, no record names the member.
func (w *world) outlive(name string) {
	w.t.Helper()
	if err := w.in(func(ctx context.Context) error {
		return w.places["n1"].keeper.Forget(ctx, name, false, ChangeOptions{})
	}); err != nil {
		w.t.Fatal(err)
	}
	w.start("n5", false)
	w.await(4, "n1", "n2", "n3", "n5")
	if removed := w.state("n1").Ring.Record().Removed; len(removed) > 0 {
		w.t.Fatalf("the record lists %+v as removed, want none", removed)
	}
}

// In this test the keeper still answers after Run has returned, so it is the proposer that must refuse it.
func TestRemovedStoreCannotRejoinAfterNoRecordNamesIt(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4")
		w.kill("n4")
		w.outlive("n4")
		version := w.state("n1").Version()
		for range 2 { // the first process dies before it has emptied its store
			w.restart("n4")
			w.awaitThat("its old identity ends", func() bool { return w.endedRemoved("n4") })
			w.pass(5 * time.Second)
			w.kill("n4")
		}
		if w.state("n1").Version() != version {
			w.t.Errorf("the ring has changed, but n4's old store must not be admitted%s", w.describe())
		}
	})
}

func TestRemovedNodeThatNeverSawItsAdmissionRejoinsWithItsStore(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		n1, version := w.places["n1"].keeper, w.state("n1").Version()
		w.breaks(func(from, to, _ string) (time.Duration, bool) {
			h := n1.hardState()
			return 0, (from == "n4" || to == "n4") && max(h.hi(), h.Vote.Version) > version
		})
		w.start("n4", false)
		w.awaitThat("it is taken in", func() bool { return w.state("n1").Ring.Index("n4") >= 0 })
		w.kill("n4")
		w.breaks(nil)
		w.outlive("n4")
		w.restart("n4")
		w.await(5, "n1", "n2", "n3", "n4", "n5")
	})
}

// This does not depend on what other nodes remember of the member's progress.
func TestMergeDetectsAnOldCopyOfAStoreByItsMissedVersions(t *testing.T) {
	t.Parallel()
	h := knows(1, record(1, "c", "a", "b"))
	h.advance()
	if err := h.merge(&Knowledge{Records: []ring.Record{record(5, "c", "a", "b")}}); !errors.Is(err, ErrSetBack) {
		t.Errorf("merge = %v, want ErrSetBack", err)
	}
}
