package main

import (
	"context"
	"debug/buildinfo"
	"fmt"
	"os/exec"
	"runtime/debug"
	"slices"

	"github.com/spf13/pflag"
)

// checkCommitted refuses --docs unless the code to measure is committed, so that a reader can repeat
// every figure in the manual.
func checkCommitted(ctx context.Context, flags *pflag.FlagSet) error {
	if docs := flags.Lookup("docs"); docs == nil || docs.Value.String() == "" {
		return nil
	}
	if program := flags.Lookup("thunderdb"); program != nil {
		if err := checkCleanBuild(program.Value.String()); err != nil {
			return err
		}
	}
	return checkCleanSource(ctx)
}

// checkCleanBuild returns an error unless Go recorded that it built program from an unmodified commit.
func checkCleanBuild(program string) error {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return err
	}
	switch {
	case slices.Contains(info.Settings, debug.BuildSetting{Key: "vcs.modified", Value: "false"}):
		return nil
	case slices.Contains(info.Settings, debug.BuildSetting{Key: "vcs.modified", Value: "true"}):
		return fmt.Errorf("%s was built with uncommitted changes; commit them, including earlier results, and run make build", program)
	default:
		return fmt.Errorf("%s does not record its commit; run make build in a clone, not in a linked worktree or an archive", program)
	}
}

// checkCleanSource covers this program, which contains the workloads and the nodes of the scale
// subcommand. It asks git, because go run records no commit. Earlier results do not count as changes.
func checkCleanSource(ctx context.Context) error {
	status := exec.CommandContext(ctx, "git", "status", "--porcelain", "--", ":/", ":/!docs", ":/!README.md")
	changes, err := status.CombinedOutput()
	if err != nil {
		return fmt.Errorf("git status: %w: %s", err, changes)
	}
	if len(changes) > 0 {
		return fmt.Errorf("commit these changes first:\n%s", changes)
	}
	return nil
}
