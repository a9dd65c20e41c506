//go:build unix

package supervise

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// marker is the first argument of a supervisor. The descriptor of its socket and the command follow.
const marker = "lock-supervisor"

// setup is the first message to a supervisor.
type setup struct {
	Deadline time.Time
	Grace    time.Duration
	Group    int // the caller's process group, which is the job for a shell
}

// order is a further message to a supervisor. One field is set.
type order struct {
	Deadline time.Time
	Signal   syscall.Signal
	Stop     bool
}

// startReport is a supervisor's first message. An Outcome follows, unless it has an error.
type startReport struct {
	PID   int
	Error string
}

// Job is a running command. Wait may be called concurrently with one of the other methods.
type Job struct {
	supervisor *exec.Cmd
	socket     *os.File
	reports    *json.Decoder
	pid        int
}

// Notify relays the signals that belong to a command. Under nohup, SIGHUP stays ignored, and the command inherits that.
func Notify(signals chan<- os.Signal) {
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT)
	signal.Notify(signals, syscall.SIGTSTP, syscall.SIGCONT, syscall.SIGTTIN, syscall.SIGTTOU, syscall.SIGWINCH)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(signals, syscall.SIGHUP)
	}
}

// Start starts a command. The program's main function must call [RunIfSupervisor].
func Start(c Command) (*Job, error) {
	adoptOrphans()
	j, err := startSupervisor(c)
	if err != nil {
		return nil, fmt.Errorf("start the supervisor: %w", err)
	}
	j.send(setup{Deadline: byWallClock(c.Deadline), Grace: c.Grace, Group: syscall.Getpgrp()})
	var report startReport
	if err := j.reports.Decode(&report); err != nil {
		return nil, fmt.Errorf("the supervisor has not started the command: %w", cmp.Or(j.close(), err))
	}
	if report.Error != "" {
		return nil, errors.Join(errors.New(report.Error), j.close())
	}
	j.pid = report.PID
	return j, nil
}

func startSupervisor(c Command) (*Job, error) {
	self, err := executable()
	if err != nil {
		return nil, err
	}
	// The supervisor inherits its end under this number. ExtraFiles would replace descriptor 3, which may be the user's.
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, err
	}
	defer syscall.Close(ends[1])
	syscall.CloseOnExec(ends[0])
	j := &Job{socket: os.NewFile(uintptr(ends[0]), "supervisor")}
	j.reports = json.NewDecoder(j.socket)
	j.supervisor = &exec.Cmd{
		Path:        self,
		Args:        append([]string{"thunderdb", marker, strconv.Itoa(ends[1])}, c.Args...),
		Env:         c.Env,
		Stdin:       c.Stdin,
		Stdout:      c.Stdout,
		Stderr:      c.Stderr,
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true},
	}
	if err := j.supervisor.Start(); err != nil {
		return nil, errors.Join(err, j.socket.Close())
	}
	return j, nil
}

// byWallClock returns a deadline for another process, which shares only the wall clock.
func byWallClock(deadline time.Time) time.Time {
	now := time.Now()
	return now.Add(timelimit.Left(now, deadline))
}

func (j *Job) send(message any) {
	_ = json.NewEncoder(j.socket).Encode(message) // If the supervisor has exited, Wait says why.
}

// Extend moves the deadline, unless the command has already got SIGTERM because of it.
func (j *Job) Extend(deadline time.Time) { j.send(order{Deadline: byWallClock(deadline)}) }

// Stop sends SIGTERM to the command and its descendants, and SIGKILL after the grace period or at the deadline.
func (j *Job) Stop() { j.send(order{Stop: true}) }

// Signal passes a signal from [Notify] on to the command's process group.
func (j *Job) Signal(s os.Signal) { j.send(order{Signal: s.(syscall.Signal)}) }

// Wait waits for the command to end.
func (j *Job) Wait() (Outcome, error) {
	var outcome Outcome
	if err := j.reports.Decode(&outcome); err != nil {
		closeErr := j.close()
		j.killOrphans()
		return Outcome{}, fmt.Errorf("killed the command, because its supervisor has ended: %w", cmp.Or(closeErr, err))
	}
	return outcome, j.close()
}

// killOrphans kills what a dead supervisor has left, which this process has adopted. It spares the children that were
// inherited from a shell, which are in this process's group.
func (j *Job) killOrphans() {
	for began := time.Now(); time.Since(began) < abandonAfter; time.Sleep(checkEvery) {
		_ = syscall.Kill(-j.pid, syscall.SIGKILL) // This fails if the group is already empty.
		orphans := descendantsOutside(syscall.Getpgrp())
		if len(orphans) == 0 {
			return
		}
		for _, pid := range orphans {
			_ = syscall.Kill(pid, syscall.SIGKILL)               // It may have exited meanwhile.
			_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil) // It may not be a child yet.
		}
	}
}

func (j *Job) close() error {
	signal.Ignore(syscall.SIGTTOU) // While it is caught, a message from the background could be retried for ever.
	return errors.Join(j.socket.Close(), j.supervisor.Wait())
}
