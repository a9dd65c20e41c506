package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/spf13/pflag"
)

// trial takes three small nodes with much data through the operations of a cluster's life. Its steps are in trial_steps.go.
type trial struct {
	*kept
	before, current string // the binaries before and after the upgrade
	smallKeys       int
	sorted          bool
}

// trialStep is one row of the report. After a failure, it can run again on the same directory.
type trialStep struct {
	name string
	// prepare, if not nil, runs first, and is not measured.
	prepare func(context.Context) error
	// run returns what it has observed.
	run         func(context.Context) (string, error)
	lightWrites bool
}

// outcome is the result of a step.
type outcome struct {
	expense
	Slowest  time.Duration // of the light writes
	Observed string
	Done     bool
}

func trialCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	var t trial
	program := programFlag(flags)
	dir := flags.String("dir", "../bin/trial", "the `directory` of the stores and backups; it is kept, and another run resumes there")
	gigabytes := flags.Float64("gb", 10, "the data per node")
	last := flags.String("until", "verify", "the last `step` to run")
	flags.StringVar(&t.before, "before", "", "the `binary` that loads four fifths of the data, and is then upgraded (default: --thunderdb)")
	flags.IntVar(&t.smallKeys, "small-keys", 500_000, "the number of small keys")
	flags.BoolVar(&t.sorted, "sorted", false, "load in the order of the partitions, which needs fewer compactions")
	return func(ctx context.Context, out *report) (err error) {
		t.current = *program
		t.before = cmp.Or(t.before, t.current)
		steps := t.steps()
		names := each(steps, func(s trialStep) string { return s.name })
		if !slices.Contains(names, *last) {
			return fmt.Errorf("--until: want one of %q", names)
		}
		steps = steps[:slices.Index(names, *last)+1]
		largeKeys := int(*gigabytes*1e9) / trialLarge.size
		if min(largeKeys, t.overwritten()) < changedKeys {
			return errors.New("want at least --gb 0.05 and --small-keys 5000")
		}
		t.kept, err = openKept(*dir, largeKeys)
		if err != nil {
			return err
		}
		if err := t.runSteps(ctx, steps); err != nil {
			return err
		}
		t.print(out, steps)
		return nil
	}
}

func (t *trial) outcomeOf(step string) *outcome {
	if t.Steps[step] == nil {
		t.Steps[step] = &outcome{}
	}
	return t.Steps[step]
}

func (t *trial) runSteps(ctx context.Context, steps []trialStep) error {
	next := slices.IndexFunc(steps, func(s trialStep) bool { return !t.outcomeOf(s.name).Done })
	if next < 0 {
		return nil
	}
	if err := t.checkSpace(); err != nil {
		return err
	}
	program := t.before
	if t.outcomeOf(upgradeStep).Done {
		program = t.current
	}
	return t.whileUp(ctx, program, func() error {
		for _, step := range steps[next:] {
			if err := t.runStep(ctx, step); err != nil {
				return fmt.Errorf("%s: %w", step.name, err)
			}
		}
		return nil
	})
}

// checkSpace refuses to begin without space for four nodes, a backup and compactions.
func (t *trial) checkSpace() error {
	if t.Loaded > 0 {
		return nil
	}
	free, err := freeBytes(t.dir)
	if need := 6 * float64(t.Keys*trialLarge.size); err == nil && free < need {
		return fmt.Errorf("%s has %.0f GB free, and needs %.0f GB", t.dir, free/1e9, need/1e9)
	}
	return err
}

func (t *trial) runStep(ctx context.Context, step trialStep) error {
	log.Println("step:", step.name)
	if step.prepare != nil {
		if err := step.prepare(ctx); err != nil {
			return err
		}
	}
	result := t.outcomeOf(step.name)
	run := func() (err error) {
		result.Observed, err = step.run(ctx)
		return err
	}
	loaded := t.Loaded
	var failure error
	used, err := t.measure(context.WithoutCancel(ctx), func() error {
		if step.lightWrites {
			result.Slowest, failure = t.underWrites(ctx, run)
		} else {
			failure = run()
		}
		return nil
	})
	if err != nil {
		return errors.Join(failure, err)
	}
	result.Done = failure == nil
	if result.Done || t.Loaded > loaded { // An interrupted load continues, while other steps start over.
		result.add(used, 1)
	}
	log.Printf("%s: %v. %s", step.name, used, result.Observed)
	return errors.Join(failure, t.saveProgress())
}

func (t *trial) print(out *report, steps []trialStep) {
	out.table("", "Step", "Time (s)", "CPU (s)", "Peak memory (MiB)", "Slowest write (s)")
	for _, step := range steps {
		o := t.Steps[step.name]
		out.row(step.name, each([]float64{o.Seconds, o.CPU, o.Peak / mib, o.Slowest.Seconds()}, figure)...)
	}
	out.printf("\n")
	for _, step := range steps {
		if observed := t.Steps[step.name].Observed; observed != "" {
			out.printf("- %s: %s.\n", step.name, observed)
		}
	}
}

// figure formats a measurement with at least two significant digits, or a dash for zero.
func figure(v float64) string {
	switch {
	case v == 0:
		return "–"
	case v < 10:
		return fmt.Sprintf("%.2g", v)
	default:
		return fmt.Sprintf("%.0f", v)
	}
}
