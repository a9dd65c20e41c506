package simnet

import (
	"context"
	"time"
)

// signal wakes the goroutines that wait for a change. The network's mu guards it.
type signal struct {
	ch chan struct{} // is nil while no goroutine waits
}

// next returns a channel that the next call of notify closes.
func (s *signal) next() <-chan struct{} {
	if s.ch == nil {
		s.ch = make(chan struct{})
	}
	return s.ch
}

func (s *signal) notify() {
	if s.ch != nil {
		close(s.ch)
		s.ch = nil
	}
}

// never is the zero time. It stands for no deadline, and for an event that time alone does not cause.
var never time.Time

// expired reports whether a deadline has passed.
func expired(deadline, now time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }

// earlier returns the earlier of a time and a deadline, which may be never.
func earlier(at, deadline time.Time) time.Time {
	if !deadline.IsZero() && deadline.Before(at) {
		return deadline
	}
	return at
}

// sleepUntil waits until a time, which may be never, or until changed is closed. It returns the error of
// ctx if that is done first.
func sleepUntil(ctx context.Context, at time.Time, changed <-chan struct{}) error {
	var due <-chan time.Time
	if !at.IsZero() {
		t := time.NewTimer(time.Until(at))
		defer t.Stop()
		due = t.C
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-due:
	case <-changed:
	}
	return nil
}
