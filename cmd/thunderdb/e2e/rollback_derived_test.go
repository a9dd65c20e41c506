package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

// In these tests, the last release and this build take turns on one store, and use what the other has derived from its entries.

// Each program overwrites keys whose change records the other one has written, and lists the other one's changes.
func TestChangeIndexSurvivesUpgradesAndRollbacks(t *testing.T) {
	t.Parallel()
	const keys = 60
	n := startLastRelease(t, 1)[0]
	n.holdLevel(true)
	var rounds []time.Time
	for _, program := range []string{binary, n.program, binary} {
		for range 3 {
			rounds = append(rounds, time.Now().Truncate(time.Millisecond))
			for i := 5 * len(rounds); i < keys; i++ { // Each round leaves some keys as they are.
				if reply := send(http.MethodPut, n.key(fmt.Sprint(i)), fmt.Sprint(len(rounds))); reply.status/100 != 2 {
					t.Fatalf("%+v", reply)
				}
			}
		}
		n.kill()
		n.program = program
		n.start()
		awaitReady(t, n)
		checkChangesSince(t, n, rounds)
	}
}

// checkChangesSince compares the changes since the start of each round with a full export. A value names its round.
func checkChangesSince(t *testing.T, n *node, rounds []time.Time) {
	t.Helper()
	const overlap = 10 * time.Minute // An export reaches back this much further than it is asked to.
	all := exportedRounds(t, n, "")
	for before, began := range rounds {
		isEarlier := func(_ string, round int) bool { return round <= before }
		got := exportedRounds(t, n, "?since="+began.Add(overlap).UTC().Format(time.RFC3339Nano))
		maps.DeleteFunc(got, isEarlier) // Their timestamps can be ahead after a restart.
		maps.DeleteFunc(all, isEarlier)
		if len(all) == 0 || !maps.Equal(got, all) {
			t.Fatalf("the changes since round %d are %v, want %v", before+1, got, all)
		}
	}
}

func exportedRounds(t *testing.T, n *node, query string) map[string]int {
	t.Helper()
	rounds := map[string]int{}
	for line := range strings.Lines(expect(t, 200, http.MethodGet, n.url("/v1/export"+query), "").body) {
		var record struct {
			Key   string `json:"key"`
			Round int    `json:"value,string"`
		}
		if err := json.Unmarshal([]byte(line), &record); err != nil {
			t.Fatal(err)
		}
		rounds[record.Key] = record.Round
	}
	return rounds
}

// Each program maintains the key index and the summaries that the other one has left. Every run ends in a crash.
func TestListingsAndSummariesStayExactThroughUpgradesAndRollbacks(t *testing.T) {
	t.Parallel()
	const folders = 8
	random := rand.New(rand.NewPCG(1, 2))
	earlier := lastRelease(t).program(t)
	o := stoppedOnlyCopy(t, earlier)
	o.holdLevel(true)
	exists := map[string]bool{}
	restartAndCheck := func() {
		o.start()
		defer o.kill()
		awaitReady(t, o.node)
		o.keys.change(o.node)
		o.keys.check(o.node)
		for range 60 {
			key := fmt.Sprintf("folder%d-%d", random.IntN(folders), random.IntN(40))
			if exists[key] {
				expect(t, 204, http.MethodDelete, o.key(key), "")
				delete(exists, key)
			} else {
				expect(t, 201, http.MethodPut, o.key(key), "value")
				exists[key] = true
			}
		}
		for folder := range folders {
			prefix := fmt.Sprint("folder", folder)
			want := slices.DeleteFunc(slices.Sorted(maps.Keys(exists)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
			got := strings.Fields(o.succeed("keys", prefix))
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Fatalf("%s lists %q, want %q", o.program, got, want)
			}
		}
	}
	for _, program := range []string{earlier, binary, earlier, binary} {
		o.program = program
		restartAndCheck()
	}
	checkStoredSummaries(t, o.dir, len(exists)+len(o.keys.values))
	if log := o.logText(); strings.Contains(log, "damaged") {
		t.Errorf("the node takes a rollback for damage:\n%s", log)
	}
}

// Each program finds the receipt that the other one has left, so neither takes a full backup.
func TestBackupChainSurvivesUpgradesAndRollbacks(t *testing.T) {
	t.Parallel()
	n := startLastRelease(t, 1)[0]
	for i := range 100 {
		expect(t, 201, http.MethodPut, n.key(fmt.Sprint(i)), "value")
	}
	target := t.TempDir()
	n.runOwn("backup", target)
	n.holdLevel(true)
	for _, program := range []string{binary, n.program} {
		n.restartAs(program)
		awaitReady(t, n)
		if out := n.runOwn("backup", target); !strings.Contains(out, "incremental since") {
			t.Errorf("%s has not continued the chain: %s", program, out)
		}
	}
	n.succeed("backups", target, "--verify")
}
