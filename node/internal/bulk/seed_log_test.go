package bulk

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

func TestLogKeepsTheEarliestStartAndAnyCompletion(t *testing.T) {
	t.Parallel()
	store, err := memorykv.New(memorykv.Options{Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	var log, restarted, emptied SeedLog
	if err := errors.Join(
		log.Open(t.Context(), store, false),
		log.merge(t.Context(), seedMarks{"a": {Started: 5, Done: true}, seedClaim{"n1", "b"}.key(): {Started: 2}}),
		log.merge(t.Context(), seedMarks{"a": {Started: 3}}),
		restarted.Open(t.Context(), store, true),
		log.Carry(t.Context(), store, true),
		emptied.Open(t.Context(), store, true),
	); err != nil {
		t.Fatal(err)
	}
	if got, want := restarted.snapshot()["a"], (seedMark{3, true}); got != want || restarted.Unfinished() != 2 {
		t.Errorf("got %+v, want %+v; the unfinished load started at %d, want 2", got, want, restarted.Unfinished())
	}
	if got := emptied.snapshot(); len(got) > 0 {
		t.Errorf("an empty store has the marks %+v", got)
	}
}

func TestStoreOfAReleaseWithoutMarksCountsAsLoadedForGood(t *testing.T) {
	t.Parallel()
	store, err := memorykv.New(memorykv.Options{Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	for start := range 2 {
		var log SeedLog
		if err := log.Open(t.Context(), store, true); err != nil {
			t.Fatal(err)
		}
		if got := log.snapshot().decide("n1", "file"); got != datafile.Skipped {
			t.Errorf("at start %d, the outcome is %q", start, got)
		}
	}
}
