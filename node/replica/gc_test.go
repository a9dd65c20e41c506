package replica

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// The leader of such a pass has not checked the replicas of the new ring for deleted values.
func TestGCPassUnderAnOldRingIsRejectedEvenWithoutAFence(t *testing.T) {
	t.Parallel()
	withReplica(t, func(t *testing.T, f *fixture) {
		if err := f.RaiseThresholds(t.Context(), oldRing, 20, []int{0}); !errors.Is(err, peer.ErrStale) {
			t.Errorf("got %v, want %v", err, peer.ErrStale)
		}
		if threshold := f.Threshold([]byte(testKey)); threshold != 0 {
			t.Errorf("the threshold has risen to %d", threshold)
		}
	})
}

func TestGCThresholdRejectsOlderVersionsAfterARestart(t *testing.T) {
	t.Parallel()
	for _, verb := range []kv.Verb{kv.Promise, kv.Apply} {
		withReplica(t, func(t *testing.T, f *fixture) {
			must(t, f.RaiseThresholds(t.Context(), newRing, 20, []int{0}))
			f.restart()
			if err := f.write(newRing, verb, at(10)).Err; !errors.Is(err, kv.ErrConflict) {
				t.Errorf("%s below the threshold: got %v, want %v", verb, err, kv.ErrConflict)
			}
			must(t, f.write(newRing, verb, at(30)).Err)
		})
	}
}

func TestPurgeNeedsAGCThresholdAboveTheEntry(t *testing.T) {
	t.Parallel()
	for threshold, want := range map[uint64]bool{10: false, 11: true} {
		withReplica(t, func(t *testing.T, f *fixture) {
			must(t, f.write(newRing, kv.Apply, at(10)).Err)
			must(t, f.RaiseThresholds(t.Context(), newRing, threshold, []int{0}))
			succeeded := f.write(newRing, kv.Purge, at(10)).Err == nil
			removed := errors.Is(f.read(newRing).Err, kv.ErrNotFound)
			if succeeded != want || removed != want {
				t.Errorf("threshold %d: succeeded = %t, removed = %t, want both %t", threshold, succeeded, removed, want)
			}
		})
	}
}
