package topology

import (
	"context"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// silentPool is a gossip pool without nodes.
type silentPool struct{ Pool }

func (silentPool) View() *membership.View                  { return membership.NewView(nil) }
func (silentPool) Update(func(*membership.NodeMeta)) error { return nil }

// interruptedCopy is a Data whose comparison succeeds, although the ring state changes just before it returns.
type interruptedCopy struct {
	Data
	keeper *Keeper
	change func(*hardState) error
}

func (d interruptedCopy) Compare(ctx context.Context, _ uint64, _ []Task) error {
	return d.keeper.update(ctx, d.change)
}

func TestSyncIsNotReportedIfItBecomesInvalidDuringTheCopy(t *testing.T) {
	t.Parallel()
	cancellation := record(4, "c", "a", "b")
	cancellation.Cancels = 3
	for name, test := range map[string]struct {
		change func(*hardState) error
		want   uint64
	}{
		"no change": {want: 3, change: func(*hardState) error { return nil }},
		"veto":      {want: 2, change: func(h *hardState) error { return h.saveVeto(&cancellation) }},
		"reads move": {want: 2, change: func(h *hardState) error {
			h.Progress[2] = Progress{Ack: 3, Sync: 2}
			return nil
		}},
	} {
		records := []ring.Record{record(1, "c", "a"), record(2, "c", "a", "b"), record(3, "c", "a", "b", "c")}
		progress := map[uint64]Progress{1: {Ack: 3, Sync: 2}, 2: {Ack: 3}, 3: {Ack: 3}}
		k := New(Config{Name: "a", Storage: 1, Partitions: worldPartitions}, nil, silentPool{}, nil, kv.NewClock(nil), hclog.NewNullLogger())
		k.Manage(interruptedCopy{keeper: k, change: test.change})
		k.publish(&hardState{Storage: 1, Records: records, Read: 1, Progress: progress}, made(t, records...))

		if err := k.sync(t.Context(), k.State()); err != nil {
			t.Fatalf("%s: sync = %v, want nil", name, err)
		}
		if got := k.State().Own().Sync; got != test.want {
			t.Errorf("%s: the node reports ring %d as synced, want %d", name, got, test.want)
		}
	}
}

func TestCleanupWaitsForRequestsThatBeganWhileTheOldRingWasLive(t *testing.T) {
	inWorld(t, func(w *world) {
		k, first := requestDuringJoin(w)
		second := k.Acquire()
		first.Release()
		w.await(2, "n1", "n2")
		w.pass(5 * time.Second)
		data := w.places["n1"].data
		if cleaned := data.takeCleaned(); len(cleaned) > 0 {
			w.t.Fatalf("partitions %v were deleted during a request", cleaned)
		}
		second.Release()
		w.awaitThat("n1 deletes the partitions that have moved", func() bool { return len(data.takeCleaned()) > 0 })
	})
}
