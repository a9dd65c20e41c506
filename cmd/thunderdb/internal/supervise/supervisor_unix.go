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
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// abandonAfter is how long a supervisor waits for processes that survive SIGKILL, such as those of another user.
const abandonAfter = 5 * time.Second

// explainAfter is how long the job may outlive its command without a message.
const explainAfter = 2 * time.Second

// supervisor is the state of a supervisor process.
type supervisor struct {
	countdown countdown
	relay     relay
	job       job
	ignored   []os.Signal // those of endingSignals that the caller has inherited as ignored
	pid       int         // the command's

	status       *syscall.WaitStatus // nil while the command runs
	exitedAt     time.Time           // when the command was reaped
	enforced     phase               // the phase whose signals were sent
	killedAt     time.Time           // when the killing phase began
	signalledAt  time.Time           // when an ending signal last arrived
	hasExplained bool
}

// supervise does a supervisor's work. Its arguments are the descriptors for its orders and its report, and the command.
func supervise(args []string) error {
	in, inErr := strconv.Atoi(args[0])
	out, outErr := strconv.Atoi(args[1])
	if err := errors.Join(inErr, outErr); err != nil {
		return err
	}
	syscall.CloseOnExec(in)
	syscall.CloseOnExec(out)
	RestoreIgnoredSignals()
	runtime.LockOSThread() // See onParentsDeath.
	s := supervisor{ignored: slices.DeleteFunc(slices.Clone(endingSignals), func(sig os.Signal) bool { return !signal.Ignored(sig) })}
	var result report
	orders := receive[order](os.NewFile(uintptr(in), "orders"))
	if err := s.run(args[2:], orders); err != nil {
		result.Error = err.Error()
	}
	go func() {
		for range orders { // A caller that waits to send one could not read the report.
		}
	}()
	result.Outcome = s.outcome()
	caller := os.NewFile(uintptr(out), "caller")
	_ = json.NewEncoder(caller).Encode(result) // The next step notices if the caller is gone.
	// SIGKILL to the whole group can look like the job's own end, and must not spare what runs in other sessions.
	if _, err := caller.Read(make([]byte, 1)); err != nil {
		s.job.kill()
	}
	return nil
}

// byOwnClock adds a reading of this process's monotonic clock to a deadline.
func byOwnClock(deadline time.Time) time.Time {
	now := time.Now()
	return now.Add(deadline.Sub(now))
}

var (
	errLate = errors.New("the command was not started, because too little of the lock's time was left")
	// errNoOrders is seen only if the caller is alive, which leaves the witness as the cause.
	errNoOrders = errors.New("killed the command, because " + witnessName + " has ended")
)

// start starts the command, and then leaves the caller's session. As a parent in another group of that session, it would
// keep the kernel from noticing that no shell can continue the job after Ctrl-Z.
func (s *supervisor) start(args []string) error {
	if s.countdown.advance(time.Now()) != running {
		return errLate
	}
	path, err := exec.LookPath(args[0])
	if err != nil {
		return err
	}
	attributes := &os.ProcAttr{Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}, Sys: onParentsDeath(syscall.SIGKILL)}
	command, err := os.StartProcess(path, args, attributes)
	if errors.Is(err, syscall.ENOEXEC) { // The shell runs a script without #!, and rejects a program for another machine.
		command, err = os.StartProcess("/bin/sh", append([]string{"sh", "-c", `exec "$0" "$@"`, path}, args[1:]...), attributes)
	}
	if err != nil {
		return err
	}
	s.pid = command.Pid
	s.job = callersJob(inheritsIgnoredInterrupt)
	_, _ = syscall.Setsid() // This fails only for the leader of a group.
	return nil
}

// run starts the command at the first order, and supervises it until it is finished.
func (s *supervisor) run(args []string, orders <-chan order) (err error) {
	first, isOpen := <-orders
	if !isOpen {
		return errNoOrders
	}
	s.countdown = countdown{deadline: byOwnClock(first.Deadline), grace: first.Grace}
	s.relay = newRelay()
	becomeSubreaper()
	signals := make(chan os.Signal, signalBuffer)
	signal.Notify(signals, syscall.SIGCHLD)
	if err := startCatching(signals, func() error { return s.start(args) }); err != nil {
		return err
	}
	signal.Ignore(syscall.SIGPIPE) // Standard error may be a closed pipe.
	ticks := time.Tick(checkEvery)
	searches := time.Tick(searchEvery)
	for !s.isFinished() {
		s.enforce()
		for _, d := range s.relay.due(time.Now()) {
			s.passOn(d)
		}
		select {
		case o, isOpen := <-orders:
			if isOpen {
				s.obey(o)
			} else {
				orders = nil
				err = errNoOrders
				s.countdown.phase = killing
			}
		case sig := <-signals:
			s.relay.supervised[sig.(syscall.Signal)] = time.Now()
			s.noteSignal(sig)
		case <-searches:
			s.job.update()
			s.explainWait()
		case <-ticks:
		}
		s.reap()
	}
	return err
}

func (s *supervisor) outcome() Outcome {
	outcome := Outcome{Stopped: s.enforced != running}
	if s.status == nil {
		return outcome
	}
	if s.status.Signaled() {
		outcome.Code = 128 + int(s.status.Signal())
		outcome.Interrupted = s.status.Signal() == syscall.SIGINT
	} else {
		outcome.Code = s.status.ExitStatus()
	}
	return outcome
}

func (s *supervisor) obey(o order) {
	now := time.Now()
	switch {
	case o.Stop:
		s.countdown.stop(now)
	case o.Received != 0:
		s.relay.held = append(s.relay.held, arrival{o.Received, now})
		s.noteSignal(o.Received)
	case o.Witnessed != 0:
		s.relay.witnessed[o.Witnessed] = now
	default:
		s.countdown.extend(byOwnClock(o.Deadline))
	}
}

// isEnding reports whether a signal asks the job to end.
func (s *supervisor) isEnding(sig os.Signal) bool {
	return slices.Contains(endingSignals, sig) && !slices.Contains(s.ignored, sig)
}

func (s *supervisor) noteSignal(sig os.Signal) {
	if s.isEnding(sig) && time.Since(s.signalledAt) > checkEvery { // A flood of signals must not delay the orders.
		s.job.adoptAttached()
		s.signalledAt = time.Now()
	}
}

// explainWait names the processes that have outlived the command, because that wait looks like a hang.
func (s *supervisor) explainWait() {
	isWaiting := s.status != nil && s.enforced == running
	if s.hasExplained || !isWaiting || time.Since(s.exitedAt) < explainAfter {
		return
	}
	var remaining []string
	for _, pid := range s.job.pids {
		if s.job.has(pid) {
			remaining = append(remaining, fmt.Sprintf("%d %q", pid, nameOf(pid)))
		}
	}
	if len(remaining) == 0 {
		return
	}
	s.hasExplained = true
	// A write can block, and must not delay the deadline.
	go fmt.Fprintf(os.Stderr, "thunderdb: the command has exited, but its processes still have the lock; waiting for %s\n", strings.Join(remaining, ", "))
}

// reap collects the children that have exited, which on Linux include the command's orphaned descendants.
func (s *supervisor) reap() {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		switch {
		case pid <= 0:
			return
		case pid == s.pid && s.status == nil:
			s.status = &status
			s.exitedAt = time.Now()
		}
	}
}

// isFinished reports whether nothing is left to wait for.
func (s *supervisor) isFinished() bool {
	if s.enforced == killing && time.Since(s.killedAt) > abandonAfter {
		return true
	}
	if s.status == nil || slices.ContainsFunc(s.job.pids, s.isAwaited) {
		return false
	}
	// A child that forks and exits during the search is still found, because it has not been reaped.
	return !slices.ContainsFunc(s.job.update(), s.isAwaited)
}

// isAwaited reports whether a descendant exists and belongs to the job. Once the lock is being lost, daemons count too.
func (s *supervisor) isAwaited(pid int) bool {
	if s.enforced == running {
		return s.job.has(pid)
	}
	_, err := unix.Getsid(pid)
	return err == nil
}

// enforce sends the signals that are due. It repeats SIGKILL, because a process may have forked meanwhile.
func (s *supervisor) enforce() {
	now := time.Now()
	due := s.countdown.advance(now)
	isNew := due != s.enforced
	s.enforced = due
	switch {
	case due == terminating && isNew:
		s.signalJob(syscall.SIGTERM)
		s.signalJob(syscall.SIGCONT)
	case due == killing:
		s.signalJob(syscall.SIGKILL)
		if isNew {
			s.killedAt = now
		}
	}
}

// passOn sends a signal that asks for the end to the whole job, because a shell would leave its children running.
func (s *supervisor) passOn(d delivery) {
	switch {
	case d.reachedGroup && s.isEnding(d.signal):
		for _, pid := range s.job.pids {
			if s.job.isInOtherGroup(pid) {
				_ = syscall.Kill(pid, d.signal) // It may have exited meanwhile.
			}
		}
	case d.reachedGroup:
	case slices.Contains(endingSignals, os.Signal(d.signal)):
		s.signalJob(d.signal)
	default:
		s.signalCommand(d.signal)
	}
}

func (s *supervisor) signalCommand(sig syscall.Signal) {
	if s.status == nil {
		_ = syscall.Kill(s.pid, sig) // This fails if it belongs to another user.
	}
}

// signalJob signals the command and its descendants. It searches first, to omit what their signal handlers start.
func (s *supervisor) signalJob(sig syscall.Signal) {
	descendants := s.job.update()
	s.signalCommand(sig)
	for _, pid := range descendants {
		if pid != s.pid && s.isAwaited(pid) {
			_ = syscall.Kill(pid, sig) // It may have exited meanwhile.
		}
	}
}
