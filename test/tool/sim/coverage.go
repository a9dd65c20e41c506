package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/cover"
)

// coveredPackages are those whose unreached statements -cover reports.
var coveredPackages = []string{"./txn/...", "./node/internal/coordinator", "./node/internal/replica", "./node/topology"}

const modulePrefix = "github.com/thunderdb/thunderdb/"

func countersDir(dir string) string { return filepath.Join(dir, "counters") }

// collectCounters calls run with an empty directory for its coverage counters, and then moves them
// to the shared one. At exit, a test binary reads all the counters in its directory, so with a
// shared directory each run would be slower than the one before.
func collectCounters(shared string, run func(dir string)) error {
	own, err := os.MkdirTemp(filepath.Dir(shared), "run")
	if err != nil {
		return err
	}
	defer os.RemoveAll(own)
	run(own)
	files, err := os.ReadDir(own)
	if err != nil {
		return err
	}
	for _, file := range files {
		if err := os.Rename(filepath.Join(own, file.Name()), filepath.Join(shared, file.Name())); err != nil {
			return err
		}
	}
	return nil
}

// reportCoverage merges the counters of all runs. It writes the unreached blocks to a file, and a summary to out.
func (tc toolchain) reportCoverage(ctx context.Context, dir, file string, out io.Writer) error {
	merged := filepath.Join(dir, "profile.txt")
	if _, err := tc.run(ctx, "tool", "covdata", "textfmt", "-i="+countersDir(dir), "-o="+merged); err != nil {
		return err
	}
	profiles, err := cover.ParseProfiles(merged)
	if err != nil {
		return err
	}
	blocks, summary := unreached(profiles)
	fmt.Fprintf(out, "%sthe unreached statements are listed in %s\n", summary, file)
	return os.WriteFile(file, []byte(blocks), 0o644)
}

// unreached returns a line for each block that was never executed, and a line for each package.
func unreached(profiles []*cover.Profile) (blocks, summary string) {
	var blockLines, packageLines strings.Builder
	total := map[string]int{}
	missed := map[string]int{}
	for _, profile := range profiles {
		file := strings.TrimPrefix(profile.FileName, modulePrefix)
		pkg := path.Dir(file)
		for _, block := range profile.Blocks {
			total[pkg] += block.NumStmt
			if block.Count == 0 && block.NumStmt > 0 {
				missed[pkg] += block.NumStmt
				fmt.Fprintf(&blockLines, "%s:%d: %d unreached, up to line %d\n", file, block.StartLine, block.NumStmt, block.EndLine)
			}
		}
	}
	for _, pkg := range slices.Sorted(maps.Keys(total)) {
		fmt.Fprintf(&packageLines, "%s: %d of %d statements were never reached\n", pkg, missed[pkg], total[pkg])
	}
	return blockLines.String(), packageLines.String()
}
