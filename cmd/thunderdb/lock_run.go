package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/client/lock"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/supervise"
)

const (
	// killMargin is how long before the lock's deadline its command gets SIGKILL.
	killMargin = 100 * time.Millisecond
	// maxGrace limits the time between SIGTERM and SIGKILL.
	maxGrace = 10 * time.Second
)

// grace returns the time between SIGTERM and SIGKILL. The rest of the TTL is needed for a failover.
func (r *lockedRun) grace() time.Duration { return min((r.ttl-time.Second)/5, maxGrace) }

// runAndRelease runs a command under a lock, and returns the error that gives thunderdb lock its exit code.
func (r *lockedRun) runAndRelease(held *lock.Lock, command []string) error {
	outcome, runErr := r.run(held, command)
	if outcome.Stopped {
		cause := r.whyStopped(held)
		_ = held.Release() // It would report the same trouble.
		return fmt.Errorf("stopped the command: %w", cause)
	}
	releaseErr := held.Release()
	if runErr != nil {
		return runErr
	}
	if errors.Is(releaseErr, lock.ErrLost) {
		return fmt.Errorf("the command has exited with %d, but perhaps without the lock: %w", outcome.Code, releaseErr)
	}
	if releaseErr != nil {
		r.cmd.PrintErrf("thunderdb: warning: %v\n", releaseErr)
	}
	// A shell ends its script after Ctrl-C only if its child dies from SIGINT, which process 1 cannot do.
	wasSignalled := r.cmd.Context().Err() != nil
	if outcome.Interrupted && wasSignalled && os.Getpid() != 1 {
		signal.Reset(os.Interrupt)
		dieFrom(syscall.SIGINT)
	}
	return exitCode(outcome.Code)
}

// run runs a command until it and its descendants end, or are ended because of the lock.
func (r *lockedRun) run(held *lock.Lock, command []string) (supervise.Outcome, error) {
	outlastSignals(r.cmd)
	return supervise.Run(r.cmd.Context(), supervise.Command{
		Args:     command,
		Env:      append(os.Environ(), fencingTokenVariable+"="+strconv.FormatInt(held.Token(), 10)),
		Deadline: func() time.Time { return held.Deadline().Add(-killMargin) },
		Grace:    r.grace(),
		Held:     held.Context(),
	})
}

// whyStopped explains why the command was ended. That begins before the lock's context ends.
func (r *lockedRun) whyStopped(held *lock.Lock) error {
	if cause := context.Cause(held.Context()); cause != nil {
		return cause
	}
	if failure := r.db.failure.Load(); failure != nil {
		return fmt.Errorf("lock %q could not be renewed in time: %w", r.name, *failure)
	}
	return fmt.Errorf("lock %q was not renewed in time, because the cluster was slow or this process was paused", r.name)
}
