package e2e

import (
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv"
)

func TestSummariesIncludeTheWritesDuringARollback(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.allowsRollback() {
			continue
		}
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel()
			o := stoppedOnlyCopy(t, binary)
			for _, program := range []string{r.program(t), binary} {
				o.program = program
				o.start()
				awaitMembers(t, []*node{o.node}, 1)
				o.keys.change(o.node)
				o.keys.check(o.node)
				o.kill()
			}
			checkStoredSummaries(t, o.dir, len(o.keys.values))
		})
	}
}

// The derived records of a release without the key index are rebuilt. Those of a later release are kept.
func TestRebuildsTheSummariesOfEachReleaseOnce(t *testing.T) {
	t.Parallel()
	for _, r := range releasesSince(summariesRelease) {
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel()
			o := stoppedOnlyCopy(t, r.program(t))
			hasKeyIndex := slices.Contains(releasesSince(keyIndexRelease), r)
			if rebuilt := checkStoredSummaries(t, o.dir, len(o.keys.values)); hasKeyIndex && rebuilt > 0 {
				t.Errorf("the release's summaries of %d partitions were discarded", rebuilt)
			}
			if rebuilt := checkStoredSummaries(t, o.dir, len(o.keys.values)); rebuilt > 0 {
				t.Errorf("the summaries of %d partitions had to be rebuilt again", rebuilt)
			}
		})
	}
}

// checkStoredSummaries compares the digests and counts of a stopped node's store with a scan. It returns how many
// partitions had none.
func checkStoredSummaries(t *testing.T, dir string, leastKeys int) (rebuilt int) {
	store, err := pebblekv.Open(dir, pebblekv.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	keys := 0
	for p := range kv.DefaultPartitions {
		if _, stored := derived.SummariesOf(store).Summary(p); !stored {
			rebuilt++
		}
		var want derived.Summary
		err := store.Scan(t.Context(), p, nil, func(e *kv.Entry) bool {
			want.Add(e, false)
			return true
		})
		if err == nil {
			err = derived.SummariesOf(store).Build(t.Context(), p)
		}
		got, _ := derived.SummariesOf(store).Summary(p)
		if err != nil || got.Buckets != want.Buckets || got.Databases != want.Databases {
			t.Fatalf("the summary of partition %d is\n%+v, want\n%+v: %v", p, got, want, err)
		}
		keys += int(got.Keys())
	}
	if keys < leastKeys {
		t.Errorf("the summaries have %d keys, want at least %d", keys, leastKeys)
	}
	return rebuilt
}
