package redisapi

import (
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/redis/roster"
)

func TestClusterCommandsNeedClusterMode(t *testing.T) {
	t.Parallel()
	theirs := dialRaw(t, "tcp", redisServer(t))
	ours := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	for _, args := range [][]string{{"CLUSTER", "SLOTS"}, {"CLUSTER", "KEYSLOT", "k"}, {"READONLY"}, {"ASKING"}, {"INFO", "cluster"}} {
		if want, got := theirs.do(t, args...), ours.do(t, args...); got != want {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}

// The queries are those of a member that runs 0.13.0 with --redis-cluster.
func TestMemberWithASharedPortIsToldThatThisNodeListsAllKeys(t *testing.T) {
	t.Parallel()
	local := New(Config{}, newFake(t), hclog.NewNullLogger()).service.Roster.Local
	for query, want := range map[string][]int{
		`{"Verb":"lists-for","Client":7}`: {1},
		`{"Verb":"announce-clients","Announcement":{"Clients":[{"ID":7,"Lister":"n1","Epoch":1}],"Masters":["n1"]}}`: nil,
	} {
		var q roster.Query
		if err := json.Unmarshal([]byte(query), &q); err != nil {
			t.Fatal(err)
		}
		if got := local.Count(&q); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", query, got, want)
		}
	}
}

func TestReloadPromptsAreLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// count sends a command every 50 ms for 10 s.
		count := func(lost time.Time) (prompts int) {
			var p reloadPrompt
			for range 200 {
				if p.due(lost) {
					p.last = time.Now()
					prompts++
				}
				time.Sleep(50 * time.Millisecond) // of the bubble's clock
			}
			return prompts
		}
		for age, want := range map[time.Duration]int{0: 9, mapsAgreeAfter: 1, reloadWindow: 0} {
			if got := count(time.Now().Add(-age)); got != want {
				t.Errorf("from %v after a loss: %d prompts, want %d", age, got, want)
			}
		}
	})
}
