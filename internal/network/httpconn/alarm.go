package httpconn

import (
	"errors"
	"os"
	"sync"
	"time"
)

// alarmStep is the furthest ahead that rearm sets a socket's deadline. It is no longer than the shortest timeout
// in regular use, so the next such timeout does not have to move the deadline earlier.
const alarmStep = 10 * time.Second

// alarm is a Conn's read or write deadline, applied lazily. net/http changes the deadlines seven times per
// request, usually to a later time, and each change would update a runtime timer. An alarm keeps the earlier
// deadline on the socket instead. If that expires, the read or write calls tooEarly, and retries.
type alarm struct {
	arm   func(time.Time) error
	made  time.Time
	exact bool // Apply every deadline immediately, because a call that timed out cannot be retried.

	mu     sync.Mutex // guards the fields below
	wanted time.Time  // the deadline that the caller requested; zero for none
	armed  time.Time  // the deadline currently set on the socket; zero for none
}

// set changes the requested deadline to t, and updates the socket only if necessary.
func (a *alarm) set(t time.Time) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.exact {
		return a.arm(t)
	}
	a.wanted = t
	switch {
	case t.IsZero(), a.armed.After(a.made) && !a.armed.After(t):
		return nil // The socket's deadline is already early enough.
	case t.After(a.made) && !a.armed.IsZero() && !a.armed.After(a.made):
		return a.rearm(time.Now()) // Replace the past deadline with which net/http interrupted a read.
	}
	a.armed = t
	return a.arm(t)
}

// rearm sets the socket's deadline to wanted, but at most alarmStep from now. The caller must hold mu.
func (a *alarm) rearm(now time.Time) error {
	a.armed = a.wanted
	if a.wanted.Sub(now) > alarmStep {
		a.armed = now.Add(alarmStep)
	}
	return a.arm(a.armed)
}

// tooEarly reports whether err is a timeout that occurred before the requested deadline. If so, it extends the
// socket's deadline, and the caller should retry.
func (a *alarm) tooEarly(err error) bool {
	if a.exact || !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	if !a.wanted.IsZero() && !now.Before(a.wanted) {
		return false
	}
	return a.rearm(now) == nil
}
