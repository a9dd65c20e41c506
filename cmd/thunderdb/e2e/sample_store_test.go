package e2e

import (
	"crypto/rand"
	mathrand "math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo/chaos"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv"
)

// This file has the samples of what a disk store keeps beside its entries.

// writeDamagedStores leaves three states of a single node's store. The one in "stopped" is intact, that in "killed" has
// further writes in its log, and that in "n1" has emptied the partitions of a damaged block.
func writeDamagedStores(s *sample) {
	t := s.t
	nodes := s.startRelease(s.nodes(1, ""))
	n := nodes[0]
	incompressible := rand.Text() + rand.Text()
	expect(t, 201, http.MethodPut, n.key("damaged"), incompressible)
	s.want.Reads = recordKeys(t, n, true, append(writePadded(t, n, "k", 80), "damaged")...)
	stopAll(t, n)
	s.startRelease(nodes) // Opening writes the log into tables.
	stopAll(t, n)
	s.must(os.CopyFS(s.path("stopped"), os.DirFS(n.dir)))

	s.startRelease(nodes)
	writePadded(t, n, "logged", 20)
	n.kill()
	s.must(os.Rename(n.dir, s.path("killed")))

	s.must(os.CopyFS(n.dir, os.DirFS(s.path("stopped"))))
	if !n.damageText([]byte(incompressible[8:40])) {
		t.Fatal("no table has the value")
	}
	n.start()
	await(t, time.Minute, func() error {
		send(http.MethodGet, n.key("damaged"), "")
		record, _ := os.ReadFile(filepath.Join(n.dir, "DAMAGE")) // It may not exist yet.
		return mentions(string(record), `"stage":"emptied"`)
	})
	stopAll(t, n)
}

// Only the release's SYNCED shows that the log was longer.
func TestNoticesTheTruncatedLogsOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		n := s.nodes(1, "")[0]
		s.must(os.RemoveAll(n.dir))
		s.must(os.Rename(s.path("killed"), n.dir))
		cut, err := chaos.DamageFile(n.dir, mathrand.New(mathrand.NewPCG(1, 62)), chaos.DamageKind{File: chaos.LogFile, Fault: chaos.Cut})
		s.must(err)
		n.start()
		n.ends(s.t, filepath.Base(cut.Path)+" is damaged")
	}, "damaged")
}

// Only the release's DAMAGE says which partitions it has emptied, and where their tables are.
func TestContinuesTheRepairsOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		t := s.t
		n := s.nodes(1, "")[0]
		n.start()
		n.awaitStatusSays("DOWN", ".sst", "thunderdb recover")
		if r := send(http.MethodGet, n.key("damaged"), ""); r.status != 0 && r.status < 500 {
			t.Errorf("before the recovery, the damaged key has status %d", r.status)
		}
		n.succeed("recover")
		missing := 0
		through := newReader(t, n)
		for _, want := range s.want.Reads {
			switch got := through.run(want); got.Result {
			case want.Result:
			case missingKey:
				missing++
			default:
				t.Errorf("%s is %s, want %s", want.Key, got.Result, want.Result)
			}
		}
		if most := len(s.want.Reads) / 5; missing == 0 || missing > most {
			t.Errorf("%d keys are missing, but one block holds between 1 and %d", missing, most)
		}
		expect(t, 201, http.MethodPut, n.key("damaged"), "v")
	}, "damaged")
}

// The derived records of a release without the key index are rebuilt. Those of a later release are kept.
func TestRebuildsTheSummariesOfEachReleaseOnce(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		hasKeyIndex := s.release.atLeast("0.9.0")
		if rebuilt := checkStoredSummaries(s.t, s.path("stopped"), len(s.want.Reads)); hasKeyIndex && rebuilt > 0 {
			s.t.Errorf("the release's summaries of %d partitions were discarded", rebuilt)
		}
		if rebuilt := checkStoredSummaries(s.t, s.path("stopped"), len(s.want.Reads)); rebuilt > 0 {
			s.t.Errorf("the summaries of %d partitions had to be rebuilt again", rebuilt)
		}
		checkStoredSummaries(s.t, s.path("killed"), len(s.want.Reads))
	}, "damaged")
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
