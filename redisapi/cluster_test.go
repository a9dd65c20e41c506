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

func TestClusterModeWithoutMasters(t *testing.T) {
	t.Parallel()
	expectReplies(t, dialRaw(t, "tcp", start(t, newFake(t), Config{Cluster: true})), [][2]string{
		{"CLUSTER SLOTS", `-CLUSTERDOWN .*`},
		{"CLUSTER INFO", `.*~cluster_state:fail~.*`},
		{"CLUSTER KEYSLOT 123456789", `:12739~`}, // the check value of the CRC
		{"CLUSTER KEYSLOT a{123456789}{b}", `:12739~`},
		{"CLUSTER KEYSLOT foo{}{bar}", `:8363~`},
		{"HELLO 2", `.*~mode~\$7~cluster~.*`},
		{"INFO", `.*~redis_mode:cluster~.*~cluster_enabled:1~.*`},
		{"READONLY", `\+OK~`},
		{"COMMAND INFO spublish", `.*\+pubsub~:1~:1~:1~.*`},
	}...)
}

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
