package replica

import (
	"errors"
	"testing"
	"time"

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

// raisers holds the two ways to raise the GC threshold of the fixture's partition.
var raisers = map[string]func(f *fixture, to uint64) error{
	"a collection": func(f *fixture, to uint64) error { return f.RaiseThresholds(f.t.Context(), newRing, to, []int{0}) },
	"a transfer":   func(f *fixture, to uint64) error { return f.TakeThresholds(f.t.Context(), map[int]uint64{0: to}) },
}

func TestGCThresholdIsSavedAgainAfterAFailedSave(t *testing.T) {
	t.Parallel()
	for name, raise := range raisers {
		withReplica(t, func(t *testing.T, f *fixture) {
			f.disk.refusesMeta = true
			if err := raise(f, 20); !errors.Is(err, kv.ErrUnavailable) {
				t.Errorf("%s: the first attempt: got %v, want %v", name, err, kv.ErrUnavailable)
			}
			f.disk.refusesMeta = false
			must(t, raise(f, 20))
			f.restart()
			if got := f.Threshold([]byte(testKey)); got != 20 {
				t.Errorf("%s: the threshold is %d after a restart, want 20", name, got)
			}
		})
	}
}

func TestGCThresholdNeitherFallsNorPassesTheClock(t *testing.T) {
	t.Parallel()
	for name, raise := range raisers {
		withReplica(t, func(t *testing.T, f *fixture) {
			must(t, raise(f, 20))
			must(t, raise(f, 0))
			future := kv.Reading(time.Now().Add(kv.MaxAhead).UnixMilli() + 1)
			if err := raise(f, future); !errors.Is(err, peer.ErrClock) {
				t.Errorf("%s: a threshold ahead of the clock: got %v, want %v", name, err, peer.ErrClock)
			}
			if got := f.Threshold([]byte(testKey)); got != 20 {
				t.Errorf("%s: the threshold is %d, want 20", name, got)
			}
		})
	}
}

func TestGCThresholdsForAnotherPartitionCountAreCorrupt(t *testing.T) {
	t.Parallel()
	meta := &flakyMeta{saved: map[string][]byte{thresholdsName: []byte("[20]")}}
	if _, err := newThresholds(t.Context(), &Config{Meta: meta, Partitions: 2, HLC: kv.NewClock(nil)}); !errors.Is(err, kv.ErrCorrupt) {
		t.Errorf("got %v, want %v", err, kv.ErrCorrupt)
	}
}

// The write is admitted only because the store has a newer entry. If that were purged first, the write would take effect.
func TestPurgeIsLockedOutDuringAWriteBelowTheGCThreshold(t *testing.T) {
	t.Parallel()
	withReplica(t, func(t *testing.T, f *fixture) {
		must(t, f.write(newRing, kv.Apply, at(15)).Err)
		must(t, f.RaiseThresholds(t.Context(), newRing, 20, []int{0}))
		lockedOut := false
		f.disk.beforeApply = func() {
			lockedOut = !f.thresholds.dropping.TryLock()
			if !lockedOut {
				f.thresholds.dropping.Unlock()
			}
		}
		must(t, f.write(newRing, kv.Apply, at(10)).Err)
		if !lockedOut {
			t.Error("a purge could have run between the write's check and its apply")
		}
	})
}
