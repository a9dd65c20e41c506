package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// program is the test binary of a package.
type program struct {
	path     string
	dir      string // the package's directory, which has its test data
	coverDir string // receives the coverage counters; it is empty unless they are collected
}

// build compiles the tests of all packages into dir, with the deterministic runtime and the assertions.
func (tc toolchain) build(ctx context.Context, dir string, cover bool) ([]program, error) {
	overlay, err := tc.writeOverlay(dir)
	if err != nil {
		return nil, err
	}
	args := []string{"test", "-c", "-vet=off", "-tags=assertions,simulation", "-overlay=" + overlay, "-o", dir}
	coverDir := ""
	if cover {
		args = append(args, "-coverpkg="+strings.Join(coveredPackages, ","))
		coverDir = countersDir(dir)
		if err := os.Mkdir(coverDir, 0o755); err != nil {
			return nil, err
		}
	}
	if _, err := tc.run(ctx, append(args, packages...)...); err != nil {
		return nil, err
	}
	var programs []program
	for _, pkg := range packages {
		programs = append(programs, program{path: filepath.Join(dir, path.Base(pkg)+".test"), dir: pkg, coverDir: coverDir})
	}
	return programs, nil
}

// command returns the command that runs the tests which match a pattern of -test.run.
func (p program) command(ctx context.Context, pattern string, env ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.path, "-test.run="+pattern, "-test.parallel=1")
	cmd.Dir = p.dir
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOMEMLIMIT=off", simnet.SeedVariable+"=", simnet.TimelineVariable+"=")
	cmd.Env = append(cmd.Env, env...)
	return cmd
}

// exactly returns the pattern of -test.run that matches one test and its subtests.
func exactly(test string) string {
	parts := strings.Split(test, "/")
	for i, part := range parts {
		parts[i] = "^" + regexp.QuoteMeta(part) + "$"
	}
	return strings.Join(parts, "/")
}

// list returns the simulations at or below a test's name, or all if that is empty, with their fixed seeds.
// The other tests run meanwhile and must pass, except for those on the real clock (simnet.SkipWhileListing).
func (p program) list(ctx context.Context, test string) ([]run, error) {
	pattern := ""
	if test != "" {
		pattern = exactly(test)
	}
	cmd := p.command(ctx, pattern, simnet.ModeVariable+"="+simnet.ModeList)
	cmd.Args = append(cmd.Args, "-test.short")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("list the simulations of %s: %w\n%s", p.dir, err, out)
	}
	var runs []run
	for _, line := range linesAfter(simnet.ListPrefix, out) {
		number, name, _ := strings.Cut(line, " ")
		seed, err := strconv.ParseUint(number, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("list the simulations of %s: %w", p.dir, err)
		}
		runs = append(runs, run{program: p, test: name, seed: seed})
	}
	slices.SortFunc(runs, func(a, b run) int { return strings.Compare(a.test, b.test) })
	return runs, nil
}

// linesAfter returns the rest of each line that starts with a prefix.
func linesAfter(prefix string, text []byte) []string {
	var found []string
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			found = append(found, strings.TrimSpace(rest))
		}
	}
	return found
}
