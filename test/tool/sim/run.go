package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

const (
	// runLimit stops a simulation that never ends. The longest one needs seconds of CPU.
	runLimit = 30 * time.Minute
	// progressEvery is how often the number of finished runs is printed.
	progressEvery = 20 * time.Second
)

// run is one simulation with one seed.
type run struct {
	program program
	test    string
	seed    uint64
	twice   bool // it is repeated, to check that it replays
}

// outcome is the result of a run.
type outcome struct {
	run
	output  []byte
	packets string // their number and hash, for each network of the simulation
	cpu     time.Duration
	err     error
}

// once runs the simulation, and collects its coverage if the program records any.
func (r run) once(ctx context.Context, timeline bool) outcome {
	if r.program.coverDir == "" {
		return r.inNewProcess(ctx, timeline)
	}
	o := outcome{run: r}
	err := collectCounters(r.program.coverDir, func(dir string) {
		o = r.inNewProcess(ctx, timeline, "-test.gocoverdir="+dir)
	})
	if err != nil {
		o.err = errors.Join(o.err, fmt.Errorf("collect the coverage counters: %w", err))
	}
	return o
}

// inNewProcess runs the simulation's test binary with additional flags.
func (r run) inNewProcess(ctx context.Context, timeline bool, flags ...string) outcome {
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	env := []string{"GOGC=off", simnet.ModeVariable + "=" + simnet.ModeRun, simnet.SeedVariable + "=" + strconv.FormatUint(r.seed, 10)}
	if timeline {
		env = append(env, simnet.TimelineVariable+"=1")
	}
	cmd := r.program.command(ctx, exactly(r.test), env...)
	cmd.Args = append(cmd.Args, flags...)
	cmd.Cancel = func() error {
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return cmd.Process.Signal(syscall.SIGQUIT) // prints the stacks
		}
		return cmd.Process.Kill()
	}
	cmd.WaitDelay = time.Minute

	o := outcome{run: r}
	o.output, o.err = cmd.CombinedOutput()
	o.packets = strings.Join(linesAfter(simnet.HashPrefix, o.output), "; ")
	if state := cmd.ProcessState; state != nil {
		o.cpu = state.UserTime() + state.SystemTime()
	}
	if o.err == nil && o.packets == "" {
		o.err = errors.New("it did not report its packets")
	}
	return o
}

// execute runs the simulation, and repeats it if the plan says so. Only one of the two runs prints the
// timeline, which checks that printing does not change the history.
func (r run) execute(ctx context.Context, timeline bool) outcome {
	first := r.once(ctx, timeline)
	if !r.twice || first.err != nil {
		return first
	}
	second := r.once(ctx, !timeline)
	first.cpu += second.cpu
	first.err = compare(first, second)
	return first
}

// compare returns an error unless the second run has replayed the first, which has passed.
func compare(first, second outcome) error {
	if second.packets != first.packets {
		return fmt.Errorf("it does not replay: one run sent the packets %s, and the next %s", first.packets, second.packets)
	}
	if second.err != nil {
		return fmt.Errorf("it does not replay: the second run failed: %w", second.err)
	}
	return nil
}

// runAll executes the runs in parallel, and prints failures and progress.
func runAll(ctx context.Context, runs []run, o options, out io.Writer) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	waiting := make(chan run, len(runs))
	for _, r := range runs {
		waiting <- r
	}
	close(waiting)

	results := &report{out: out, planned: len(runs), verbose: o.timeline || len(runs) == 1, lastProgress: time.Now()}
	var workers sync.WaitGroup
	for range o.parallel {
		workers.Go(func() {
			for r := range waiting {
				result := r.execute(ctx, o.timeline)
				if ctx.Err() != nil {
					return
				}
				if results.add(result) >= o.failures {
					stop()
				}
			}
		})
	}
	workers.Wait()
	return results.finish()
}
