package redisapi

import (
	"testing"
	"testing/synctest"
	"time"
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
