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

// helpers is the caller's side of a running command.
type helpers struct {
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
	var h helpers
	signals := make(chan os.Signal, signalBuffer)
	if err := startCatching(signals, func() error { return h.start(c) }); err != nil {
		return Outcome{}, fmt.Errorf("start the supervisor: %w", err)
	}
	if err := ctx.Err(); err != nil {
		_ = h.close() // The helpers may have died from the same signal.
		return Outcome{}, err
	}
	descendants := family{excluded: existing}
	searches := adoptOrphans()
	reports := receive[report](h.reports)
	ticks := time.Tick(checkEvery)
	lost := c.Held.Done()
	var deadline time.Time
	for {
		if renewed := c.Deadline(); renewed.After(deadline) {
			deadline = renewed
			h.send(order{Deadline: byWallClock(deadline), Grace: c.Grace})
		}
		select {
		case <-ticks:
			if c.Held.Err() != nil || timelimit.Left(time.Now(), deadline) <= c.Grace {
				_ = h.supervisor.Process.Signal(syscall.SIGCONT) // Someone may have stopped it.
			}
		case <-lost:
			lost = nil
			h.send(order{Stop: true})
		case <-searches:
			descendants.search()
		case sig := <-signals:
			h.send(order{Received: sig.(syscall.Signal)})
		case r, isReported := <-reports:
			err := h.close()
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

// start connects the caller to the witness, the witness to the supervisor, and the supervisor back to the caller.
func (h *helpers) start(c Command) error {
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
	h.reports = os.NewFile(uintptr(out[0]), "reports")
	// With the command among its arguments, the supervisor gets a signal from pkill -f whenever the command does.
	h.supervisor = helper(supervisorName, append([]string{strconv.Itoa(in[0]), strconv.Itoa(out[1])}, c.Args...)...)
	h.supervisor.Env = c.Env
	h.supervisor.SysProcAttr = onParentsDeath(syscall.SIGCONT)
	h.supervisor.Stdin = os.Stdin
	h.supervisor.Stdout = os.Stdout
	h.supervisor.Stderr = os.Stderr
	err = errors.Join(h.supervisor.Start(), syscall.Close(in[0]), syscall.Close(out[1]))
	if err != nil {
		return err
	}
	h.witness = helper(witnessName)
	h.witness.Stdout = toSupervisor
	if h.orders, err = h.witness.StdinPipe(); err != nil {
		return err
	}
	return h.witness.Start()
}

// byWallClock returns a deadline for another process, which shares only the wall clock.
func byWallClock(deadline time.Time) time.Time {
	now := time.Now()
	return now.Add(timelimit.Left(now, deadline))
}

func (h *helpers) send(o order) {
	_ = json.NewEncoder(h.orders).Encode(o) // If a helper has exited, the report or its absence says why.
}

// close ends the helpers, and returns the supervisor's failure.
func (h *helpers) close() error {
	_, _ = h.reports.WriteString("\n") // The supervisor waits for this sign of life, unless it has died.
	_ = h.witness.Process.Kill()       // It may be stopped.
	_ = h.witness.Wait()
	return errors.Join(h.supervisor.Wait(), h.reports.Close())
}
