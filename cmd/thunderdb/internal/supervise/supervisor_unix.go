//go:build unix

package supervise

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"syscall"
	"time"
)

// abandonAfter is how long a supervisor waits for processes that survive SIGKILL, such as those of another user.
const abandonAfter = 5 * time.Second

// RunIfSupervisor does a supervisor's work and exits, if [Start] has started this process.
func RunIfSupervisor() {
	if len(os.Args) < 4 || os.Args[1] != marker {
		return
	}
	if err := supervise(os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintf(os.Stderr, "thunderdb %s: %v\n", marker, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// supervisor is the state of a supervisor process.
type supervisor struct {
	countdown countdown
	terminal  *terminal
	pid       int // of the command, and so the ID of its process group

	status      *syscall.WaitStatus // nil while the command runs
	hasChildren bool
	passedOn    map[syscall.Signal]bool // the signals that the caller has sent to the group
	enforced    phase                   // the phase whose signals were sent
	killedAt    time.Time               // when the killing phase began
}

func supervise(descriptor string, args []string) error {
	fd, err := strconv.Atoi(descriptor)
	if err != nil {
		return err
	}
	syscall.CloseOnExec(fd)
	socket := os.NewFile(uintptr(fd), "caller")
	in, out := json.NewDecoder(socket), json.NewEncoder(socket)
	var given setup
	if err := in.Decode(&given); err != nil {
		return err
	}

	setProcessName(marker)
	adoptOrphans()
	runtime.LockOSThread()          // See dieWithParent.
	Notify(make(chan os.Signal, 1)) // A signal to all processes of a service must not end the supervision.
	childChanged := make(chan os.Signal, 1)
	signal.Notify(childChanged, syscall.SIGCHLD)
	s := &supervisor{countdown: countdown{deadline: byOwnClock(given.Deadline), grace: given.Grace}}
	s.passedOn = map[syscall.Signal]bool{}
	s.terminal = openTerminal(given.Group)
	if err := s.start(args); err != nil {
		return out.Encode(startReport{Error: err.Error()})
	}
	_ = out.Encode(startReport{PID: s.pid}) // If the caller is gone, the end of its orders says so.
	_ = out.Encode(s.run(readOrders(in), childChanged))
	return nil
}

// byOwnClock adds a reading of this process's monotonic clock to a deadline.
func byOwnClock(deadline time.Time) time.Time {
	now := time.Now()
	return now.Add(deadline.Sub(now))
}

// readOrders returns a channel that is closed when the caller has exited.
func readOrders(in *json.Decoder) <-chan order {
	orders := make(chan order)
	go func() {
		defer close(orders)
		for {
			var o order
			if in.Decode(&o) != nil {
				return
			}
			orders <- o
		}
	}()
	return orders
}

var errLate = errors.New("the command was not started, because too little of the lock's time was left")

func (s *supervisor) start(args []string) error {
	if s.countdown.advance(time.Now()) != running {
		return errLate
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	dieWithParent(cmd.SysProcAttr)
	s.terminal.prepare(cmd.SysProcAttr)
	err := cmd.Start()
	signal.Ignore(syscall.SIGTTOU) // The terminal is now changed from the background. The command must not inherit this.
	if err != nil {
		s.terminal.undoPrepare()
		return err
	}
	s.pid = cmd.Process.Pid
	s.terminal.command = s.pid
	return nil
}

// run supervises the command until it has ended.
func (s *supervisor) run(orders <-chan order, childChanged <-chan os.Signal) Outcome {
	ticks := time.NewTicker(checkEvery)
	defer ticks.Stop()
	for {
		s.reap()
		if s.isFinished() {
			break
		}
		s.enforce()
		s.terminal.serveRequest()
		select {
		case o, isOpen := <-orders:
			if isOpen {
				s.obey(o)
			} else {
				orders = nil
				s.countdown.phase = killing
			}
		case <-childChanged:
		case <-ticks.C:
		}
	}
	outcome := Outcome{Stopped: s.enforced != running}
	switch {
	case s.status == nil:
	case s.status.Signaled():
		outcome.Code = 128 + int(s.status.Signal())
	default:
		outcome.Code = s.status.ExitStatus()
	}
	if s.status != nil && s.status.Signal() == syscall.SIGINT {
		outcome.Interrupted = s.terminal.reportInterrupt(s.passedOn[syscall.SIGINT])
	}
	s.terminal.finish(s.status == nil || s.status.Signaled())
	return outcome
}

func (s *supervisor) obey(o order) {
	switch {
	case o.Stop:
		s.countdown.stop(time.Now())
	case o.Signal == syscall.SIGCONT:
		s.enforce() // A command that was stopped past its deadline must not run again.
		s.terminal.resume()
		s.signalGroup(o.Signal)
	case o.Signal == syscall.SIGTTIN, o.Signal == syscall.SIGTTOU:
		s.terminal.callerRequested()
	case o.Signal != 0 && s.status != nil: // Only descendants are left.
		s.signalAll(o.Signal)
	case o.Signal != 0:
		s.passedOn[o.Signal] = true
		s.signalGroup(o.Signal)
	default:
		s.countdown.extend(byOwnClock(o.Deadline))
	}
}

// reap collects the changes of all children, which on Linux include the command's orphaned descendants.
func (s *supervisor) reap() {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG|syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case pid <= 0:
			s.hasChildren = err == nil
			return
		case pid != s.pid:
		case status.Exited(), status.Signaled():
			s.commandEnded(status)
		default:
			s.terminal.commandStopped(stopSignal(status))
		}
	}
}

// stopSignal returns the signal that has stopped a process. The method of WaitStatus omits SIGSTOP on BSD systems.
func stopSignal(status syscall.WaitStatus) syscall.Signal {
	if !status.Stopped() {
		return syscall.SIGSTOP
	}
	return status.StopSignal()
}

// commandEnded records the command's end. If a signal has cut it short, its descendants are unfinished work, and each gets
// one SIGTERM.
func (s *supervisor) commandEnded(status syscall.WaitStatus) {
	s.status = &status
	if s.enforced != running || !s.wasCutShort() {
		return
	}
	s.signalOutsiders(syscall.SIGTERM)
	if !s.passedOn[syscall.SIGTERM] {
		s.signalGroup(syscall.SIGTERM)
	}
	s.signalAll(syscall.SIGCONT)
}

// wasCutShort reports whether the command, which has ended, did not do so of its own accord.
func (s *supervisor) wasCutShort() bool {
	wasAskedToEnd := s.passedOn[syscall.SIGINT] || s.passedOn[syscall.SIGTERM] || s.passedOn[syscall.SIGHUP] || s.passedOn[syscall.SIGQUIT]
	return s.status.Signaled() || wasAskedToEnd || s.enforced != running
}

// isFinished reports whether nothing is left to wait for. A command that exits by itself may leave daemons behind.
func (s *supervisor) isFinished() bool {
	switch {
	case s.enforced == killing && time.Since(s.killedAt) > abandonAfter:
		return true
	case s.status == nil:
		return false
	case s.wasCutShort():
		return !s.hasChildren && s.groupIsEmpty()
	}
	return true
}

func (s *supervisor) groupIsEmpty() bool { return errors.Is(syscall.Kill(-s.pid, 0), syscall.ESRCH) }

// enforce sends the signals that are due. It repeats SIGKILL, because a process may have forked meanwhile.
func (s *supervisor) enforce() {
	now := time.Now()
	due := s.countdown.advance(now)
	isNew := due != s.enforced
	s.enforced = due
	switch {
	case due == terminating && isNew:
		s.signalAll(syscall.SIGTERM)
		s.signalAll(syscall.SIGCONT)
	case due == killing:
		s.signalAll(syscall.SIGKILL)
		if isNew {
			s.killedAt = now
		}
	}
}

func (s *supervisor) signalGroup(sig syscall.Signal) {
	_ = syscall.Kill(-s.pid, sig) // This fails if the group is empty, or belongs to another user.
}

// signalOutsiders signals each descendant that has left the command's process group.
func (s *supervisor) signalOutsiders(sig syscall.Signal) {
	for _, pid := range descendantsOutside(s.pid) {
		_ = syscall.Kill(pid, sig) // It may have exited meanwhile.
	}
}

func (s *supervisor) signalAll(sig syscall.Signal) {
	s.signalGroup(sig)
	s.signalOutsiders(sig)
}
