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

// relay decides which signals were sent to the caller alone.
type relay struct {
	held      []arrival // at the caller, oldest first
	witnessed map[syscall.Signal]time.Time
}

type arrival struct {
	signal syscall.Signal
	at     time.Time
}

// due removes the signals that have been held long enough, and returns those that no helper has got.
func (r *relay) due(now time.Time) (alone []syscall.Signal) {
	for len(r.held) > 0 && now.Sub(r.held[0].at) >= spread {
		oldest := r.held[0]
		r.held = r.held[1:]
		if oldest.at.Sub(r.witnessed[oldest.signal]) > spread {
			alone = append(alone, oldest.signal)
		}
	}
	return alone
}
