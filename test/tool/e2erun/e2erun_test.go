package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestParallelismFollowsTheLoad(t *testing.T) {
	t.Parallel()
	for cpusPerTest, want := range map[float64]int64{2: 2, 1: 2, 0.5: 4, 0: 2 * maxTestsPerCPU} {
		synctest.Test(t, func(t *testing.T) {
			var running atomic.Int64
			var peak int64
			s := scheduler{
				cpus: 2,
				spareCPUs: func() float64 {
					peak = max(peak, running.Load())
					return 2 - cpusPerTest*float64(running.Load())
				},
				run: func(context.Context, test) result {
					running.Add(1)
					defer running.Add(-1)
					<-time.After(time.Minute + time.Millisecond)
					return result{}
				},
			}
			finished := 0
			s.runAll(t.Context(), make([]test, 40), func(result) { finished++ })
			if peak != want || finished != 40 {
				t.Errorf("with %v CPUs per test, %d ran at once and %d finished; want %d and 40", cpusPerTest, peak, finished, want)
			}
		})
	}
}

func TestOnlyReportedTestsPass(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		output  string
		err     error
		planned int
		passes  bool
	}{
		"passed":       {output: "--- PASS: TestA (1s)", planned: 1, passes: true},
		"skipped":      {output: "--- SKIP: TestA (1s)", planned: 1, passes: true},
		"exit code":    {output: "--- PASS: TestA (1s)", planned: 1, err: errors.New("exit status 1")},
		"another test": {output: "--- PASS: TestAB (1s)", planned: 1},
		"interrupted":  {output: "--- PASS: TestA (1s)", planned: 2},
	} {
		p := &report{out: io.Discard, planned: c.planned}
		p.add(result{test: test{name: "TestA"}, output: []byte(c.output), err: c.err})
		if err := p.verdict(); (err == nil) != c.passes {
			t.Errorf("%s: the verdict is %v", name, err)
		}
	}
}

func TestFailuresAreRepeatedWithoutLogs(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	p := &report{out: &out, results: []result{
		{test: test{name: "TestA"}, output: []byte("    a_test.go:1: fine\n--- PASS: TestA (1s)")},
		{test: test{name: "TestB"}, output: []byte("    b_test.go:2: timed out\n        [DEBUG] log\n--- FAIL: TestB (1s)")},
	}}
	p.repeatFailures()
	if want := "the last messages of TestB:\n    b_test.go:2: timed out\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestOrderAndSelection(t *testing.T) {
	t.Parallel()
	tests := []test{{name: "B", long: true}, {name: "A"}, {name: "B"}, {name: "C"}}
	if got, err := moveToFront(tests, []string{"C", "B"}); fmt.Sprint(got) != "[C B(long) A B]" {
		t.Errorf("the order is %v, %v", got, err)
	}
	if got, err := selectTests(tests, "A|B", "A"); fmt.Sprint(got) != "[B(long) B]" {
		t.Errorf("the selection is %v, %v", got, err)
	}
	if _, err := moveToFront(tests, []string{"D"}); err == nil {
		t.Error("an unknown name was accepted")
	}
	if _, err := selectTests(tests, "D", "^$"); err == nil {
		t.Error("an empty selection was accepted")
	}
}

func TestSpareTicksAreNiceAndIdle(t *testing.T) {
	t.Parallel()
	if got := spareTicks("cpu  1 20 300 4000 50000\ncpu0 1 1 1 1 1\n"); got != 4020 {
		t.Errorf("got %d, want 4020", got)
	}
}
