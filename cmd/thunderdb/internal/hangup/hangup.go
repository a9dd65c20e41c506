// Package hangup tells the closing of a process's terminal from the other causes of SIGHUP.
//
// Neither fact is enough alone. Log rotation sends SIGHUP to a process whose terminal is open or was closed
// long ago, and a disowned process loses its terminal without a signal. So a hang-up is a SIGHUP and the loss
// of the terminal at about the same time. They come in either order, because some terminal emulators signal
// the shell before they close the device.
package hangup

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

const (
	// window is the longest time between a signal and the loss of the terminal that belong together.
	window = 2 * time.Second
	// pollEvery is how often an open terminal is checked.
	pollEvery = 250 * time.Millisecond
)

// Watcher waits for a hang-up.
type Watcher struct {
	signals chan os.Signal
	isLost  func() bool // It is nil if the process has no terminal.
}

// Catch keeps SIGHUP from killing the process from now on. Under nohup the signal stays ignored, and the
// watcher never sees a hang-up.
func Catch() *Watcher {
	w := &Watcher{signals: make(chan os.Signal, 1)}
	if signal.Ignored(syscall.SIGHUP) {
		return w
	}
	if initial := terminalLinks(); initial > 0 {
		w.isLost = func() bool { return terminalLinks() < initial }
	}
	signal.Notify(w.signals, syscall.SIGHUP)
	return w
}

// Wait returns true at a hang-up, or false when done is closed. It calls ignored after other SIGHUPs.
func (w *Watcher) Wait(done <-chan struct{}, ignored func()) bool {
	var poll <-chan time.Time
	if w.isLost != nil {
		poll = time.Tick(pollEvery)
	}
	// Each of these timers is set while its event is recent.
	var recentSignal, recentLoss <-chan time.Time
	for recentSignal == nil || recentLoss == nil {
		select {
		case <-done:
			return false
		case <-w.signals:
			recentSignal = time.After(window)
		case <-recentSignal:
			recentSignal = nil
			ignored()
		case <-recentLoss:
			recentLoss = nil
		case <-poll:
		}
		if poll != nil && w.isLost() {
			poll = nil
			recentLoss = time.After(window)
		}
	}
	return true
}
