package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"
)

// Each program overwrites keys whose change records the other one has written, and lists the other one's changes.
func TestChangeIndexSurvivesUpgradesAndRollbacks(t *testing.T) {
	t.Parallel()
	const keys = 60
	for _, r := range releasesSince(summariesRelease) {
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel()
			n := r.startAlone(t)[0]
			var rounds []time.Time
			for _, program := range []string{binary, r.program(t), binary} {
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
		})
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
