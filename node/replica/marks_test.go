package replica

import (
	"errors"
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
