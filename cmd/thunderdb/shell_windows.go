package main

import (
	"context"
	"os/exec"
	"syscall"
)

// shellCommand returns a command that passes a line to the system's shell unchanged.
func shellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "cmd")
	// Go escapes the quotes in an argument with backslashes, which cmd does not understand. With /S, cmd removes
	// only the first and the last quote.
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd /S /C "` + line + `"`}
	return cmd
}
