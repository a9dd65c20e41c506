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
	// extendEvery is how soon a renewal reaches the command's supervisor.
	extendEvery = 100 * time.Millisecond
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
	if outcome.Interrupted {
		signal.Reset(os.Interrupt)
		dieFrom(syscall.SIGINT)
	}
	return exitCode(outcome.Code)
}

// run runs a command until it ends, or is ended because of the lock.
func (r *lockedRun) run(held *lock.Lock, command []string) (supervise.Outcome, error) {
	signals := make(chan os.Signal, 16)
	supervise.Notify(signals)
	outlastSignals(r.cmd)
	if interrupted := r.cmd.Context().Err(); interrupted != nil {
		return supervise.Outcome{}, interrupted
	}
	deadline := held.Deadline()
	job, err := supervise.Start(supervise.Command{
		Args:     command,
		Env:      append(os.Environ(), fencingTokenVariable+"="+strconv.FormatInt(held.Token(), 10)),
		Stdin:    r.cmd.InOrStdin(),
		Stdout:   unescaped(r.cmd.OutOrStdout()),
		Stderr:   unescaped(r.cmd.ErrOrStderr()),
		Deadline: deadline.Add(-killMargin),
		Grace:    r.grace(),
	})
	if err != nil {
		return supervise.Outcome{}, err
	}

	var outcome supervise.Outcome
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		outcome, err = job.Wait()
	}()
	ticks := time.NewTicker(extendEvery)
	defer ticks.Stop()
	lost := held.Context().Done()
	for {
		select {
		case <-ended:
			return outcome, err
		case s := <-signals:
			job.Signal(s)
		case <-lost:
			lost = nil
			job.Stop()
		case <-ticks.C:
			if renewed := held.Deadline(); renewed.After(deadline) {
				deadline = renewed
				job.Extend(deadline.Add(-killMargin))
			}
		}
	}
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
