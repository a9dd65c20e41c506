//go:build !windows

package main

import (
	"context"
	"os/exec"
)

// shellCommand returns a command that passes a line to the system's shell unchanged.
func shellCommand(ctx context.Context, line string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", line)
}
