//go:build !unix

package supervise

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// RunIfHelper does nothing.
func RunIfHelper() {}

// RestoreIgnoredSignals does nothing.
func RestoreIgnoredSignals() {}

// Run runs a command, unless ctx has already ended. Without Unix signals there is no supervisor: the caller itself kills the
// command when its grace period begins, and none of its descendants.
func Run(ctx context.Context, c Command) (outcome Outcome, _ error) {
	signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGTERM) // The console sends its events to the command too.
	if err := ctx.Err(); err != nil {
		return outcome, err
	}
	cmd := exec.Command(c.Args[0], c.Args[1:]...)
	cmd.Env = c.Env
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return outcome, err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	for ticks := time.Tick(checkEvery); ; {
		select {
		case err := <-exited:
			if _, hasCode := errors.AsType[*exec.ExitError](err); err != nil && !hasCode {
				return Outcome{}, err
			}
			outcome.Code = cmd.ProcessState.ExitCode()
			return outcome, nil
		case <-ticks:
			if c.Held.Err() != nil || timelimit.Left(time.Now(), c.Deadline()) <= c.Grace {
				outcome.Stopped = true
				_ = cmd.Process.Kill() // It may have exited meanwhile.
			}
		}
	}
}
