package topology

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/ring"
)

func TestHeldNodeNeitherBootstrapsNorJoins(t *testing.T) {
	inWorld(t, func(w *world) {
		w.leftovers = HoldLeftovers
		held := w.start("n0", true)
		w.pass(time.Minute)
		if held.State() != nil {
			t.Fatal("it bootstrapped a cluster")
		}
		w.leftovers = NoLeftovers
		w.founded("n1", "n2", "n3")
		w.pass(time.Minute)
		if w.state("n1").Ring.Index("n0") >= 0 {
			t.Fatal("it was admitted")
		}
		if s := held.State(); s == nil || !s.Confirmed {
			t.Error("it has not learned the ring")
		}
		held.SetLeftovers(DiscardLeftovers)
		w.await(4, "n0", "n1", "n2", "n3")
	})
}

func TestRemovedNodeKeepsStoreUntilMajorityAnswers(t *testing.T) {
	replacing(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.kill("n3")
		w.start("n4", false)
		w.await(3, "n1", "n2", "n4")
		w.kill("n2")
		w.kill("n4")
		w.restart("n3")
		w.pass(time.Minute)
		if w.endedRemoved("n3") {
			t.Fatal("it gave up its store while a majority was down")
		}
		w.restart("n2")
		w.awaitThat("n3 to give up its store", func() bool { return w.endedRemoved("n3") })
	})
}

func TestForcedRemovalKeepsLastCopyAwaitingCleanup(t *testing.T) {
	t.Parallel()
	before := record(1, "c", "a", "b")
	before.Replicas = 1
	self := before.Members[0].Storage
	old, err := build([]ring.Record{before}, nil, ring.New)
	if err != nil {
		t.Fatal(err)
	}
	after, err := forced(old, func(m ring.Member) bool { return m.Storage == self })
	if err != nil {
		t.Fatal(err)
	}
	h := &hardState{Storage: self, Records: []ring.Record{before, after}}
	live, err := build(h.Records, old, ring.New)
	if err != nil {
		t.Fatal(err)
	}
	gained, _ := moved(self, old, live)
	h.Clean = gained[:1]
	if got := new(Keeper).toEmpty(h, live, slices.Clone(gained)); !slices.Equal(got, gained[1:]) {
		t.Errorf("empties %v, want %v", got, gained[1:])
	}
}

func TestEntriesThatAwaitAMergeAreNotDeleted(t *testing.T) {
	t.Parallel()
	cancellation := record(3, "c", "a")
	cancellation.Cancels = 2
	for _, merge := range []bool{false, true} {
		h := knows(2, record(1, "c", "a"), record(2, "c", "a", "b"), cancellation)
		h.Clean = allPartitions(worldPartitions)
		h.Merge = merge
		rings := made(t, h.Records...)
		if deletes := len(newState("b", h, rings, nil).cancelledPartitions()) > 0; deletes == merge {
			t.Errorf("with Merge=%t, the partitions of a cancelled version are deleted: %t", merge, deletes)
		}
		if empties := len(new(Keeper).toEmpty(h, h.live(rings), []int{0})) > 0; empties == merge {
			t.Errorf("with Merge=%t, a gained partition is emptied: %t", merge, empties)
		}
	}
}

func TestResumedReplicaBackfillsBeforeItMerges(t *testing.T) {
	t.Parallel()
	h := knows(1, record(1, "c", "a", "b", "d"))
	rings := made(t, h.Records...)
	checkpoint, err := newState("a", h, rings, nil).Checkpoint()
	if err != nil {
		t.Fatal(err)
	}
	resumed := new(hardState)
	if err := json.Unmarshal(checkpoint, resumed); err != nil {
		t.Fatal(err)
	}
	s := newState("a", resumed, rings, nil)
	s.Confirmed = true
	if !s.Backfilling() || s.toClean() {
		t.Errorf("Backfilling = %t and toClean = %t, want only the first", s.Backfilling(), s.toClean())
	}
	resumed.Backfill = false
	if !s.toClean() {
		t.Error("the merge does not begin after the backfill")
	}
}
