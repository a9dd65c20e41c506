package main

import (
	"context"
	"debug/buildinfo"
	"fmt"
	"os/exec"
	"strings"

	"github.com/spf13/pflag"
)

// measuredCommit returns the commit that a run with --docs measures, or "" for another run. It refuses code that
// is not committed, so that a reader can repeat every figure in the manual.
func measuredCommit(ctx context.Context, flags *pflag.FlagSet) (string, error) {
	if docs := flags.Lookup("docs"); docs == nil || docs.Value.String() == "" {
		return "", nil
	}
	if err := checkCleanSource(ctx); err != nil {
		return "", err
	}
	if program := flags.Lookup("thunderdb"); program != nil {
		return commitOf(program.Value.String())
	}
	head, err := exec.CommandContext(ctx, "git", "rev-parse", "HEAD").Output()
	return strings.TrimSpace(string(head)), err
}

// commitOf returns the commit of a program, if Go recorded that it was unmodified.
func commitOf(program string) (string, error) {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return "", err
	}
	settings := map[string]string{}
	for _, setting := range info.Settings {
		settings[setting.Key] = setting.Value
	}
	switch settings["vcs.modified"] {
	case "false":
		return settings["vcs.revision"], nil
	case "true":
		return "", fmt.Errorf("%s was built with uncommitted changes; run make bench-build", program)
	default:
		return "", fmt.Errorf("%s does not record its commit; run make bench-build", program)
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
