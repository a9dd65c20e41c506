package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	programPackage = "./cmd/thunderdb"
	testPackage    = "./cmd/thunderdb/e2e"
	// programVariable tells the tests where the program is, so that they do not build it again.
	programVariable = "E2E_PROGRAM"
)

// test is a top-level test of one test binary.
type test struct {
	name    string
	long    bool // The binary has the build tag long.
	binary  string
	program string
}

func (t test) String() string {
	if t.long {
		return t.name + "(long)"
	}
	return t.name
}

// buildTests compiles into dir. It returns the long tests that match a pattern, followed by all ordinary tests.
func buildTests(ctx context.Context, dir, longPattern string) ([]test, error) {
	program := filepath.Join(dir, "thunderdb")
	long := test{binary: filepath.Join(dir, "long.test"), program: program, long: true}
	short := test{binary: filepath.Join(dir, "short.test"), program: program}
	for _, args := range [][]string{
		{"build", "-ldflags=-s -w", "-o", program, programPackage},
		{"test", "-c", "-vet=off", "-ldflags=-s -w", "-tags=long", "-o", long.binary, testPackage},
		{"test", "-c", "-vet=off", "-ldflags=-s -w", "-o", short.binary, testPackage},
	} {
		if out, err := exec.CommandContext(ctx, "go", args...).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, out)
		}
	}
	longTests, err := long.list(ctx, longPattern)
	if err != nil {
		return nil, err
	}
	shortTests, err := short.list(ctx, ".")
	return append(longTests, shortTests...), err
}

// command returns a command that runs the test's binary.
func (t test) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, t.binary, args...)
	cmd.Dir = testPackage
	cmd.Env = append(cmd.Environ(), programVariable+"="+t.program)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = time.Minute
	return cmd
}

// list returns the tests of t's binary that match a pattern.
func (t test) list(ctx context.Context, pattern string) ([]test, error) {
	out, err := t.command(ctx, "-test.list="+pattern).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("list the tests: %w\n%s", err, out)
	}
	var tests []test
	for name := range strings.FieldsSeq(string(out)) {
		if !strings.HasPrefix(name, "Benchmark") {
			t.name = name
			tests = append(tests, t)
		}
	}
	return tests, nil
}

// moveToFront puts the first test with each of the names before all others.
func moveToFront(tests []test, names []string) ([]test, error) {
	var front []test
	rest := slices.Clone(tests)
	for _, name := range names {
		i := slices.IndexFunc(rest, func(t test) bool { return t.name == name })
		if i < 0 {
			return nil, fmt.Errorf("-first: no test is named %s", name)
		}
		front = append(front, rest[i])
		rest = slices.Delete(rest, i, i+1)
	}
	return append(front, rest...), nil
}

// selectTests returns the tests whose names match run and do not match skip.
func selectTests(tests []test, run, skip string) ([]test, error) {
	wanted, err := regexp.Compile(run)
	if err != nil {
		return nil, fmt.Errorf("-run: %w", err)
	}
	skipped, err := regexp.Compile(skip)
	if err != nil {
		return nil, fmt.Errorf("-skip: %w", err)
	}
	var selected []test
	for _, t := range tests {
		if wanted.MatchString(t.name) && !skipped.MatchString(t.name) {
			selected = append(selected, t)
		}
	}
	if len(selected) == 0 {
		return nil, errors.New("no test is selected")
	}
	return selected, nil
}

// result is the outcome of a test. Its CPU time includes the processes that the test has waited for.
type result struct {
	test         test
	output       []byte
	wall         time.Duration
	user, system time.Duration
	err          error
}

// runInProcess runs a test, with at most two of its subtests at once.
func runInProcess(ctx context.Context, t test) result {
	cmd := t.command(ctx, "-test.run=^"+t.name+"$", "-test.v", "-test.parallel=2", "-test.timeout=20m", "-test.paniconexit0")
	began := time.Now()
	r := result{test: t}
	r.output, r.err = cmd.CombinedOutput()
	r.wall = time.Since(began)
	if state := cmd.ProcessState; state != nil {
		r.user = state.UserTime()
		r.system = state.SystemTime()
	}
	return r
}
