package health

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestEachExecutorIsSaturatedByItsOwnLoad(t *testing.T) {
	t.Parallel()
	// executor is a busy node whose own clients' scripts run for 0.3 of the time, at any executor.
	executor := func(running float64, wait time.Duration) *Load {
		return &Load{Executor: true, ExecutorBusy: 1, ExecutorRunning: running, ExecutorWait: wait, ExecutorCommands: map[string]float64{"script abc": 0.3}}
	}
	const saturated, together = "the transaction executor on n1 is saturated", "; all executors together mostly run script abc (100%)"
	for name, test := range map[string]struct {
		loads Loads
		want  []string
	}{
		"spread": {Loads{"n1": executor(0.3, 0), "n2": executor(0.3, 0), "n3": executor(0.3, 0)}, nil},
		"one runs nearly all": {
			Loads{"n1": executor(0.8, 0), "n2": executor(0.05, 0), "n3": executor(0.05, 0)},
			[]string{saturated + ", mostly by script abc (100%)"},
		},
		"one has long waits": {
			Loads{"n1": executor(0.3, time.Second), "n2": executor(0.3, 0), "n3": executor(0.3, 0)},
			[]string{saturated + together},
		},
		"one waits for replicas": {
			Loads{"n1": executor(0.01, time.Second), "n2": executor(0.45, 0), "n3": executor(0.45, 0)},
			[]string{saturated + ", mostly waiting for replicas while executors run script abc (100%)"},
		},
	} {
		var got []string
		for _, p := range test.loads.Warnings() {
			got = append(got, p.What)
			if !strings.Contains(p.Do, "hash tags or separate databases") {
				t.Errorf("%s: the advice is %q", name, p.Do)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
