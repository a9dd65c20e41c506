package replica

import (
	"encoding/json"
	"errors"
	"runtime"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/peer"
)

// ask sends a control call to the replica, and discards the answer.
func ask[In, Out any](f *fixture, question peer.Question[In, Out], request In) error {
	raw, err := json.Marshal(request)
	must(f.t, err)
	answers := peer.Answers{}
	f.Register(answers)
	_, err = answers[string(question)](f.t.Context(), raw)
	return err
}

func TestControlCallsRejectUnknownPartitions(t *testing.T) {
	t.Parallel()
	withReplica(t, func(t *testing.T, f *fixture) {
		for _, partitions := range [][]int{{-1}, {0, f.partitions}} {
			for name, err := range map[string]error{
				"digests":   ask(f, digestQuestion, digestRequest{Ring: oldRing, Read: oldRing, Partitions: partitions}),
				"floors":    ask(f, floorsQuestion, partitions),
				"mark":      ask(f, markQuestion, markRequest{Ring: oldRing, Time: 1, Partitions: partitions}),
				"threshold": ask(f, thresholdQuestion, thresholdRequest{Ring: oldRing, Time: 1, Partitions: partitions}),
			} {
				if !errors.Is(err, errNoPartition) {
					t.Errorf("%s of partitions %v: got %v, want %v", name, partitions, err, errNoPartition)
				}
			}
		}
	})
}

func TestFencedReplicaServesOnlyCallersThatKnowTheNewRing(t *testing.T) {
	t.Parallel()
	const stored, threshold, next = 10, 20, 30
	partitions := []int{0}
	for name, call := range map[string]func(f *fixture, known uint64) error{
		"read":     func(f *fixture, known uint64) error { return f.read(known).Err },
		"apply":    func(f *fixture, known uint64) error { return f.write(known, kv.Apply, at(next)).Err },
		"promise":  func(f *fixture, known uint64) error { return f.write(known, kv.Promise, at(next)).Err },
		"withdraw": func(f *fixture, known uint64) error { return f.write(known, kv.Withdraw, at(next)).Err },
		"purge":    func(f *fixture, known uint64) error { return f.write(known, kv.Purge, at(stored)).Err },
		"cached read": func(f *fixture, known uint64) error {
			if !f.ServeCached(newReadCall(known)) {
				return peer.ErrStale
			}
			return nil
		},
		"scan": func(f *fixture, known uint64) error {
			_, err := f.Scan(f.t.Context(), peer.ScanRequest{Ring: known, Read: oldRing, Until: 1})
			return err
		},
		"count": func(f *fixture, known uint64) error {
			_, err := f.Count(f.t.Context(), CountRequest{Ring: known, Read: oldRing})
			return err
		},
		"count slots": func(f *fixture, known uint64) error {
			return ask(f, SlotQuestion, census.SlotRequest{Ring: known, Read: oldRing})
		},
		"digests": func(f *fixture, known uint64) error {
			return ask(f, digestQuestion, digestRequest{Ring: known, Read: oldRing, Partitions: partitions})
		},
		"raise threshold": func(f *fixture, known uint64) error {
			return ask(f, thresholdQuestion, thresholdRequest{Ring: known, Time: next, Partitions: partitions})
		},
		"save mark": func(f *fixture, known uint64) error {
			return ask(f, markQuestion, markRequest{Ring: known, Time: threshold, Partitions: partitions})
		},
		"activate mark": func(f *fixture, known uint64) error {
			return ask(f, markQuestion, markRequest{Ring: known, Time: threshold, Partitions: partitions, Activate: true})
		},
		"prepare flush": func(f *fixture, known uint64) error {
			_, err := f.PrepareFlush(f.t.Context(), FlushRequest{ID: 1, Ring: known})
			return err
		},
		"flush": func(f *fixture, known uint64) error {
			_, err := f.Flush(f.t.Context(), FlushRequest{ID: 1, Ring: known, Times: FlushTimes{next}})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withReplica(t, func(t *testing.T, f *fixture) {
				must(t, f.write(oldRing, kv.Apply, at(stored)).Err)
				must(t, f.RaiseThresholds(t.Context(), newRing, threshold, partitions))
				must(t, f.SaveMarks(t.Context(), newRing, map[int]uint64{0: threshold}))
				must(t, f.Fence(t.Context(), newRing))

				if err := call(f, oldRing); !errors.Is(err, peer.ErrStale) {
					t.Errorf("under the old ring: got %v, want %v", err, peer.ErrStale)
				}
				if err := call(f, newRing); err != nil {
					t.Errorf("under the new ring: %v", err)
				}
			})
		})
	}
}

func TestServingASyncRaisesADurableFence(t *testing.T) {
	t.Parallel()
	withReplica(t, func(t *testing.T, f *fixture) {
		must(t, f.write(oldRing, kv.Apply, at(10)).Err)
		must(t, ask(f, digestQuestion, digestRequest{Ring: newRing, Read: oldRing, Compare: newRing, Partitions: []int{0}}))
		f.restart()
		if err := f.write(oldRing, kv.Apply, at(20)).Err; !errors.Is(err, peer.ErrStale) {
			t.Errorf("a write that the sync has missed: got %v, want %v", err, peer.ErrStale)
		}
	})
}

// awaitsWrites reports whether a goroutine is blocked in latch.wait. synctest.Wait cannot tell, because that uses a mutex.
func (f *fixture) awaitsWrites() bool {
	if !f.latch.whole.TryRLock() {
		return true
	}
	f.latch.whole.RUnlock()
	return false
}

// A comparison follows each of these steps. It would miss a write that has passed the checks, but is not stored yet.
func TestFenceAndGCThresholdWaitForAdmittedWrites(t *testing.T) {
	t.Parallel()
	for name, raise := range map[string]func(f *fixture) error{
		"fence":              func(f *fixture) error { return f.Fence(f.t.Context(), newRing) },
		"threshold":          func(f *fixture) error { return f.RaiseThresholds(f.t.Context(), newRing, 20, []int{0}) },
		"source's threshold": func(f *fixture) error { return f.TakeThresholds(f.t.Context(), map[int]uint64{0: 20}) },
	} {
		withReplica(t, func(t *testing.T, f *fixture) {
			raised := make(chan error, 1)
			f.disk.beforeApply = func() {
				go func() { raised <- raise(f) }()
				for len(raised) == 0 && !f.awaitsWrites() {
					runtime.Gosched()
				}
				if len(raised) > 0 {
					t.Errorf("raising the %s has returned during a write", name)
				}
			}
			must(t, f.write(oldRing, kv.Apply, at(10)).Err)
			must(t, <-raised)
		})
	}
}
