package redisapi

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/redis/discovery"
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

// listingPeers are nodes that confirm that they answer the listings of any client.
type listingPeers struct{ discovery.Peers }

func (listingPeers) CountAt(context.Context, string, roster.Query) (int, bool) { return 1, true }

func TestReloadPromptsAreLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// count sends a command every 50 ms for 10 s.
		count := func(lost time.Time, expected func(i int) bool) (prompts int) {
			var p reloadPrompt
			for i := range 200 {
				if p.due(expected(i), lost) {
					p.last = time.Now()
					prompts++
				}
				time.Sleep(50 * time.Millisecond) // of the bubble's clock
			}
			return prompts
		}
		always := func(int) bool { return true }
		for age, want := range map[time.Duration]int{0: 9, mapsAgreeAfter: 1, reloadWindow: 0} {
			if got := count(time.Now().Add(-age), always); got != want {
				t.Errorf("from %v after a loss: %d prompts, want %d", age, got, want)
			}
		}
		if got := count(time.Now(), func(i int) bool { return i%10 != 0 }); got != 0 {
			t.Errorf("a client that ignores slots got %d prompts", got)
		}
	})
}
