//go:build unix

package supervise

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// job is the caller's side of a running command.
type job struct {
	supervisor, witness *exec.Cmd
	orders              io.WriteCloser
	reports             *os.File
}

// Run runs a command, unless ctx has already ended. It returns when the command and its descendants have ended, except those
// in other sessions. The signals that it passes on stay caught. The program's main function must call [RunIfHelper].
func Run(ctx context.Context, c Command) (Outcome, error) {
	existing, err := listProcesses() // A shell may have started children, and then replaced itself with this program.
	if err != nil {
		return Outcome{}, fmt.Errorf("list the processes: %w", err)
	}
	var j job
	signals := make(chan os.Signal, signalBuffer)
	if err := startCatching(signals, func() error { return j.startHelpers(c) }); err != nil {
		return Outcome{}, fmt.Errorf("start the supervisor: %w", err)
	}
	if err := ctx.Err(); err != nil {
		_ = j.close() // The helpers may have died from the same signal.
		return Outcome{}, err
	}
	descendants := family{excluded: existing}
	searches := adoptOrphans()
	reports := receive[report](j.reports)
	ticks := time.Tick(checkEvery)
	lost := c.Held.Done()
	var deadline time.Time
	for {
		if renewed := c.Deadline(); renewed.After(deadline) {
			deadline = renewed
			j.send(order{Deadline: byWallClock(deadline), Grace: c.Grace})
		}
		select {
		case <-ticks:
		case <-lost:
			lost = nil
			j.send(order{Stop: true})
		case <-searches:
			descendants.search()
		case sig := <-signals:
			j.send(order{Received: sig.(syscall.Signal)})
		case r, isReported := <-reports:
			err := j.close()
			switch {
			case !isReported:
				descendants.kill()
				return Outcome{}, fmt.Errorf("killed the command, because its supervisor has ended: %w", err)
			case r.Error != "":
				return Outcome{}, errors.New(r.Error)
			}
			return r.Outcome, nil
		}
	}
}

// startHelpers connects the caller to the witness, the witness to the supervisor, and the supervisor back to the caller.
func (j *job) startHelpers(c Command) error {
	// The supervisor inherits its ends under their numbers. ExtraFiles would replace descriptor 3, which may be the user's.
	var in [2]int
	out, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err := errors.Join(err, syscall.Pipe(in[:])); err != nil {
		return err
	}
	syscall.CloseOnExec(in[1])
	syscall.CloseOnExec(out[0])
	toSupervisor := os.NewFile(uintptr(in[1]), "orders")
	defer toSupervisor.Close()
	j.reports = os.NewFile(uintptr(out[0]), "reports")
	// With the command among its arguments, the supervisor gets a signal from pkill -f whenever the command does.
	j.supervisor = helper(supervisorName, append([]string{strconv.Itoa(in[0]), strconv.Itoa(out[1])}, c.Args...)...)
	j.supervisor.Env = c.Env
	j.supervisor.Stdin = os.Stdin
	j.supervisor.Stdout = os.Stdout
	j.supervisor.Stderr = os.Stderr
	err = errors.Join(j.supervisor.Start(), syscall.Close(in[0]), syscall.Close(out[1]))
	if err != nil {
		return err
	}
	j.witness = helper(witnessName)
	j.witness.Stdout = toSupervisor
	if j.orders, err = j.witness.StdinPipe(); err != nil {
		return err
	}
	return j.witness.Start()
}

// byWallClock returns a deadline for another process, which shares only the wall clock.
func byWallClock(deadline time.Time) time.Time {
	now := time.Now()
	return now.Add(timelimit.Left(now, deadline))
}

func (j *job) send(o order) {
	_ = json.NewEncoder(j.orders).Encode(o) // If a helper has exited, the report or its absence says why.
}

// close ends the helpers, and returns the supervisor's failure.
func (j *job) close() error {
	_, _ = j.reports.WriteString("\n") // The supervisor waits for this sign of life, unless it has died.
	_ = j.witness.Process.Kill() // It may be stopped.
	_ = j.witness.Wait()
	return errors.Join(j.supervisor.Wait(), j.reports.Close())
}
