package pebblekv

import (
	"context"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/summary"
	"github.com/thunderdb/thunderdb/kv"
)

// checkBuiltSummaries compares the summaries and the timed entries with a scan. It skips the partitions that are not
// built or cannot be read, and returns how many it has compared.
func checkBuiltSummaries(t testing.TB, s *Store) (compared int) {
	t.Helper()
	for p := range s.cfg.partitions {
		got, built := summary.Of(s).Summary(p)
		var want summary.Summary
		var gotTimed, wantTimed []string
		scanErr := s.Scan(context.Background(), p, nil, func(e *kv.Entry) bool {
			want.Add(e, isTimed(e))
			if isTimed(e) {
				wantTimed = append(wantTimed, string(e.Key))
			}
			return true
		})
		timedErr := summary.Of(s).Timed(context.Background(), p, func(e *kv.Entry) bool {
			gotTimed = append(gotTimed, string(e.Key))
			return true
		})
		if !built || scanErr != nil || timedErr != nil {
			continue
		}
		if !got.Describes(&want) {
			t.Fatalf("the summary of partition %d is\n%+v, want\n%+v", p, got, want)
		}
		if !slices.Equal(gotTimed, wantTimed) {
			t.Fatalf("the timed entries of partition %d are %q, want %q", p, gotTimed, wantTimed)
		}
		compared++
	}
	return compared
}
