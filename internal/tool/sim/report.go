package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/replay"
)

// report prints the outcomes of runs. Its methods are safe for concurrent use.
type report struct {
	out     io.Writer
	planned int
	verbose bool // the output of runs that pass is printed too

	mu           sync.Mutex // guards what follows
	finished     int
	repeated     int
	inconclusive int
	excused      []string // the limit that each excused run has reached
	cpu          time.Duration
	slowest      outcome
	failed       []string // the commands that replay the failures
	lastProgress time.Time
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
	if len(linesAfter(replay.InconclusivePrefix, o.output)) > 0 {
		r.inconclusive++
	}
	r.excused = append(r.excused, linesAfter(replay.ExcusedPrefix, o.output)...)
	if o.cpu > r.slowest.cpu {
		r.slowest = o
	}
	switch {
	case o.err != nil:
		command := replay.Command(o.test, o.seed)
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
	if r.inconclusive > 0 {
		fmt.Fprintf(r.out, "in %d runs, the checker of a history timed out without a verdict\n", r.inconclusive)
	}
	r.printExcused()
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

// printExcused prints how many runs have ended at each documented limit. The caller holds mu.
func (r *report) printExcused() {
	counts := make(map[string]int)
	for _, limit := range r.excused {
		counts[limit]++
	}
	for _, limit := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(r.out, "%d excused: %s\n", counts[limit], limit)
	}
}
