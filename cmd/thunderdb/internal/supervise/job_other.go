//go:build !unix

package supervise

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// Job is a running command. It is safe for concurrent use. Without Unix signals there is no supervisor: the caller
// itself kills the command when its grace period begins, and none of its descendants.
type Job struct {
	cmd *exec.Cmd

	mu        sync.Mutex // guards countdown
	countdown countdown
}

// RunIfSupervisor does nothing.
func RunIfSupervisor() {}

// Notify keeps Ctrl-C from ending the caller before the command.
func Notify(signals chan<- os.Signal) { signal.Notify(signals, os.Interrupt, syscall.SIGTERM) }

// Start starts a command.
func Start(c Command) (*Job, error) {
	cmd := exec.Command(c.Args[0], c.Args[1:]...)
	cmd.Env = c.Env
	cmd.Stdin = c.Stdin
	cmd.Stdout = c.Stdout
	cmd.Stderr = c.Stderr
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &Job{cmd: cmd, countdown: countdown{deadline: c.Deadline, grace: c.Grace}}, nil
}

// Extend moves the deadline, unless the command has already been killed because of it.
func (j *Job) Extend(deadline time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.countdown.extend(deadline)
}

// Stop kills the command.
func (j *Job) Stop() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.countdown.stop(time.Now())
}

// Signal does nothing, because the console sends its events to the command too.
func (*Job) Signal(os.Signal) {}

// Wait waits for the command to end.
func (j *Job) Wait() (Outcome, error) {
	exited := make(chan error, 1)
	go func() { exited <- j.cmd.Wait() }()
	ticks := time.NewTicker(checkEvery)
	defer ticks.Stop()
	var outcome Outcome
	for {
		select {
		case err := <-exited:
			if _, hasCode := errors.AsType[*exec.ExitError](err); err != nil && !hasCode {
				return Outcome{}, err
			}
			outcome.Code = j.cmd.ProcessState.ExitCode()
			return outcome, nil
		case <-ticks.C:
			if j.isDue() {
				outcome.Stopped = true
				_ = j.cmd.Process.Kill() // It may have exited meanwhile.
			}
		}
	}
}

func (j *Job) isDue() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.countdown.advance(time.Now()) != running
}
