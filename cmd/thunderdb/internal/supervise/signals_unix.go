//go:build unix

package supervise

import (
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// A signal to the caller is passed on unless the command has got it too. No system says to whom else a signal was sent, so
// the helpers stand in for the command: a signal to the process group reaches the witness, and one to each process of a
// service or a process tree reaches the supervisor.

// spread is how far apart two processes may get a signal for it to count as one. It delays each signal that is passed on.
const spread = 250 * time.Millisecond

// signalBuffer is how many signals may wait in a channel.
const signalBuffer = 64

var (
	endingSignals = []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM} // for the descendants too
	passedSignals = append([]os.Signal{syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGALRM, syscall.SIGWINCH}, endingSignals...)

	// inheritsIgnoredInterrupt is read before main can catch the signal.
	inheritsIgnoredInterrupt = signal.Ignored(syscall.SIGINT)
)

// RestoreIgnoredSignals ignores SIGINT and SIGQUIT if this process was started with SIGINT ignored. Shells ignore both for
// a background job, but Go does not reveal how SIGQUIT was inherited.
func RestoreIgnoredSignals() {
	if inheritsIgnoredInterrupt {
		signal.Ignore(syscall.SIGINT, syscall.SIGQUIT)
	}
}

// startCatching starts a child, and catches the signals that are passed on. It catches an ignored one only afterward, so that
// the child inherits it as ignored.
func startCatching(signals chan<- os.Signal, start func() error) error {
	signal.Notify(signals, slices.DeleteFunc(slices.Clone(passedSignals), signal.Ignored)...)
	defer signal.Notify(signals, passedSignals...)
	return start()
}

// relay decides which of the caller's signals have missed the job, or a part of it.
type relay struct {
	held []arrival // at the caller, oldest first
	// when each signal last arrived at the witness, and at the supervisor
	witnessed, supervised map[syscall.Signal]time.Time
}

type arrival struct {
	signal syscall.Signal
	at     time.Time
}

// delivery is a signal to pass on.
type delivery struct {
	signal       syscall.Signal
	reachedGroup bool // Only processes outside the caller's group have missed it.
}

func newRelay() relay {
	return relay{witnessed: map[syscall.Signal]time.Time{}, supervised: map[syscall.Signal]time.Time{}}
}

// due removes the signals that have been held long enough, and returns those that were not sent to each process.
func (r *relay) due(now time.Time) (missed []delivery) {
	for len(r.held) > 0 && now.Sub(r.held[0].at) >= spread {
		oldest := r.held[0]
		r.held = r.held[1:]
		hasReached := func(helper map[syscall.Signal]time.Time) bool { return oldest.at.Sub(helper[oldest.signal]) <= spread }
		if !hasReached(r.supervised) {
			missed = append(missed, delivery{signal: oldest.signal, reachedGroup: hasReached(r.witnessed)})
		}
	}
	return missed
}
