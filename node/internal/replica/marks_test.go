package replica

import (
	"errors"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

func openMarks(t *testing.T, meta kv.Metadata, partitions int) (*Replica, error) {
	t.Helper()
	r := &Replica{partitions: partitions, thresholds: &thresholds{}}
	return r, r.loadMarks(t.Context(), &Config{Meta: meta, Partitions: partitions})
}

func markedReplica(t *testing.T, marks map[int]uint64, partitions int) (*Replica, kv.Metadata) {
	t.Helper()
	store, err := memorykv.New(memorykv.Options{Partitions: partitions})
	if err != nil {
		t.Fatal(err)
	}
	r, err := openMarks(t, store, partitions)
	if err = errors.Join(err, r.marks.save(t.Context(), marks)); err != nil {
		t.Fatal(err)
	}
	return r, store
}

func TestMarksSurviveARestartUntilTheyAreReset(t *testing.T) {
	t.Parallel()
	r, store := markedReplica(t, map[int]uint64{0: 7, 2: 1 << 60}, 3)
	if active := r.marks.of[2].active.Load(); active != 0 {
		t.Errorf("saving has activated mark %d", active)
	}
	if err := r.marks.reset(t.Context(), []int{0}); err != nil {
		t.Fatal(err)
	}
	if r, err := openMarks(t, store, 3); err != nil || r.Mark(0) != 0 || r.marks.of[2].active.Load() != 1<<60 {
		t.Errorf("after a restart, the marks are %d and %d: %v", r.Mark(0), r.Mark(2), err)
	}
	for _, partitions := range []int{2, 4} {
		if _, err := openMarks(t, store, partitions); !errors.Is(err, kv.ErrCorrupt) {
			t.Errorf("with %d partitions: %v", partitions, err)
		}
	}
	if err := Reset(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	if r, err := openMarks(t, store, 3); err != nil || r.Mark(2) != 0 {
		t.Errorf("a reset store has mark %d: %v", r.Mark(2), err)
	}
}

// A key that was missing before a mark was saved may have been repaired for it.
func TestReadIsRepeatedIfItsMarkChanges(t *testing.T) {
	t.Parallel()
	r, _ := markedReplica(t, map[int]uint64{0: 7}, 1)
	op, result, before := &kv.Op{}, &kv.Result{Err: kv.ErrNotFound}, r.marks.changes.Load()
	r.marks.set(0, 9, 8)
	if r.addMark(op, result, before) {
		t.Error("a read got a mark that is newer than its result")
	}
	if !r.addMark(op, result, r.marks.changes.Load()) || AnswerOf(0, result, false).Mark != 8 {
		t.Errorf("a missing key has mark %d, want the active one", result.Receipt.Ring)
	}
}

// saveMark saves a mark for the fixture's partition, and activateMark puts it into effect.
func (f *fixture) saveMark(mark uint64) error {
	return f.SaveMarks(f.t.Context(), newRing, map[int]uint64{0: mark})
}

func (f *fixture) activateMark(mark uint64) error {
	return f.ActivateMarks(newRing, map[int]uint64{0: mark})
}

// withMark runs a test with a replica whose GC threshold is 30, and whose mark is 10 and active.
func withMark(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Helper()
	withReplica(t, func(t *testing.T, f *fixture) {
		must(t, f.RaiseThresholds(t.Context(), newRing, 30, []int{0}))
		must(t, f.saveMark(10))
		must(t, f.activateMark(10))
		test(t, f)
	})
}

func TestMarkRisesOnlyAfterItsThresholdAndItsSave(t *testing.T) {
	t.Parallel()
	for cause, raise := range map[string]func(f *fixture) error{
		"is above its GC threshold": func(f *fixture) error { return f.saveMark(31) },
		"has not saved the mark":    func(f *fixture) error { return f.activateMark(20) },
		kv.ErrUnavailable.Error(): func(f *fixture) error {
			f.disk.refusesMeta = true
			return f.saveMark(20)
		},
	} {
		withMark(t, func(t *testing.T, f *fixture) {
			if err := raise(f); err == nil || !strings.Contains(err.Error(), cause) {
				t.Errorf("got %v, want an error with %q", err, cause)
			}
			if saved, active := f.Mark(0), f.Local(false).ActiveMark(0); saved != 10 || active != 10 {
				t.Errorf("%s: mark %d is saved and %d is active, want 10", cause, saved, active)
			}
		})
	}
}

// A replica that has not saved the new mark yet would otherwise discard the entries that this one lacks.
func TestOtherReplicasSeeOnlyTheActiveMark(t *testing.T) {
	t.Parallel()
	withMark(t, func(t *testing.T, f *fixture) {
		must(t, f.saveMark(20))
		answer, err := f.answerDigests(t.Context(), digestRequest{Ring: newRing, Read: oldRing, Partitions: []int{0}})
		must(t, err)
		if marks := answer.Marks; len(marks) != 1 || marks[0] != 10 {
			t.Errorf("the digests come with marks %v, want 10", marks)
		}
	})
}

// A mark on a partition without its entries would prove that all of them were deleted.
func TestPartitionThatLosesItsEntriesLosesItsMark(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(f *fixture) error{
		"emptied":  func(f *fixture) error { return f.Empty(f.t.Context(), []int{0}) },
		"refilled": func(f *fixture) error { return f.BeginRefill(f.t.Context(), []int{0}) },
	} {
		withMark(t, func(t *testing.T, f *fixture) {
			must(t, lose(f))
			if active := f.Local(false).ActiveMark(0); active != 0 {
				t.Fatalf("%s: mark %d is still active", name, active)
			}
			f.restart()
			if mark, threshold := f.Mark(0), f.Threshold([]byte(testKey)); mark != 0 || threshold != 0 {
				t.Errorf("%s: a restart finds mark %d and threshold %d, want neither", name, mark, threshold)
			}
		})
	}
}

func TestPurgedBelowIncludesTheMarksOfOtherReplicas(t *testing.T) {
	t.Parallel()
	withMark(t, func(t *testing.T, f *fixture) {
		for _, step := range []struct{ noted, want uint64 }{{20, 30}, {50, 50}, {40, 50}} {
			f.NoteMark([]byte(testKey), step.noted)
			if got := f.PurgedBelow([]byte(testKey)); got != step.want {
				t.Errorf("after mark %d: got %d, want %d", step.noted, got, step.want)
			}
		}
	})
}
