package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// report prints the outcomes of runs. Its methods are safe for concurrent use.
type report struct {
	out     io.Writer
	planned int
	verbose bool // the output of runs that pass is printed too

	mu                           sync.Mutex // guards what follows
	finished                     int
	repeated                     int
	facts, skipped, inconclusive tally
	cpu                          time.Duration
	slowest                      outcome
	failed                       []string // the commands that replay the failures
	lastProgress                 time.Time
}

// add records an outcome, and returns the number of failures so far.
func (r *report) add(o outcome) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished++
	r.cpu += o.cpu
	if o.twice {
		r.repeated++
	}
	r.facts.add(linesAfter(simnet.CountPrefix, o.output))
	r.skipped.add(linesAfter(simnet.ExcusedPrefix, o.output))
	r.inconclusive.add(linesAfter(simnet.InconclusivePrefix, o.output))
	if o.cpu > r.slowest.cpu {
		r.slowest = o
	}
	switch {
	case o.err != nil:
		command := simnet.ReplayCommand(o.test, o.seed)
		r.failed = append(r.failed, command)
		fmt.Fprintf(r.out, "%sFAIL %s: %v\nto replay: %s\n\n", o.output, o.test, o.err, command)
	case r.verbose:
		fmt.Fprintf(r.out, "%s with seed %d:\n%s", o.test, o.seed, o.output)
	case time.Since(r.lastProgress) >= progressEvery:
		r.lastProgress = time.Now()
		fmt.Fprintf(r.out, "%d of %d runs, %d failed\n", r.finished, r.planned, len(r.failed))
	}
	return len(r.failed)
}

// finish prints the summary. It returns an error unless all runs have passed.
func (r *report) finish() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.out, "%d of %d runs, %d of them twice, in %.1f s of CPU; the slowest was %s with %.1f s\n",
		r.finished, r.planned, r.repeated, r.cpu.Seconds(), r.slowest.test, r.slowest.cpu.Seconds())
	if r.facts.runs > 0 {
		r.facts.print(r.out, "have reported their plans and faults")
	}
	r.skipped.print(r.out, "were skipped at a documented limit")
	r.inconclusive.print(r.out, "were inconclusive")
	for _, command := range r.failed {
		fmt.Fprintln(r.out, "FAIL", command)
	}
	switch {
	case len(r.failed) > 0:
		return fmt.Errorf("%d of %d runs failed; add TIMELINE=1 to a command above to see its events", len(r.failed), r.finished)
	case r.finished < r.planned:
		return fmt.Errorf("interrupted after %d of %d runs", r.finished, r.planned)
	}
	return nil
}

// tally counts runs by the lines of one kind that they have printed.
type tally struct {
	runs   int // Those without such a line do not count.
	byLine map[string]int
}

// add counts one run. A line that it has repeated counts once.
func (t *tally) add(lines []string) {
	if len(lines) == 0 {
		return
	}
	if t.byLine == nil {
		t.byLine = make(map[string]int)
	}
	t.runs++
	slices.Sort(lines)
	for _, line := range slices.Compact(lines) {
		t.byLine[line]++
	}
}

func (t *tally) print(out io.Writer, predicate string) {
	fmt.Fprintf(out, "%d runs %s\n", t.runs, predicate)
	for _, line := range slices.Sorted(maps.Keys(t.byLine)) {
		fmt.Fprintf(out, "%7d %s\n", t.byLine[line], line)
	}
}
