package httpconn

import (
	"context"
	"sync"
	"time"
)

// Timeout is a context that passes its parent on and ends after a time, at
// the latest. It is context.WithTimeout for work that mostly ends before it
// looks at its context: no timer runs until Done is called.
type Timeout struct {
	context.Context
	timeout time.Duration
	from    time.Time // that it counts from, where that is not zero

	mu     sync.Mutex // guards all below
	at     time.Time  // zero before the first call
	timed  context.Context
	cancel context.CancelFunc // not nil when timed is not
	ended  bool
}

// NewTimeout returns a context that counts from a time or, where that is zero, from the
// first call of Deadline or Done. Its caller calls End.
func NewTimeout(parent context.Context, from time.Time, timeout time.Duration) *Timeout {
	return &Timeout{Context: parent, from: from, timeout: timeout}
}

// Next returns the context of what the same request asks for next, which has as long
// again. Where this one is over by more than that, so is the next: the process was
// stopped meanwhile.
func (t *Timeout) Next() *Timeout {
	from := time.Now()
	if at, _ := t.Deadline(); at.Before(from) {
		from = at
	}
	return NewTimeout(t.Context, from, t.timeout)
}

// End releases what the context holds. Whoever still waits for it is let go.
func (t *Timeout) End() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	if t.cancel != nil {
		t.cancel()
	}
}

// Deadline returns the earlier of the parent's deadline and this one.
func (t *Timeout) Deadline() (time.Time, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.fix(), true
}

// fix sets the moment at which the context ends. The caller holds mu.
func (t *Timeout) fix() time.Time {
	if t.at.IsZero() {
		t.at = t.from.Add(t.timeout)
		if t.from.IsZero() {
			t.at = time.Now().Add(t.timeout)
		}
		if at, ok := t.Context.Deadline(); ok && at.Before(t.at) {
			t.at = at
		}
	}
	return t.at
}

// Done returns a channel that is closed when the context ends.
func (t *Timeout) Done() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timed == nil {
		t.timed, t.cancel = context.WithDeadline(t.Context, t.fix())
		if t.ended {
			t.cancel()
		}
	}
	return t.timed.Done()
}

// Cancelled returns a channel that is closed when the request of ctx is cancelled. Unlike ctx.Done, it starts no
// timer, so it may stay open after the deadline and after [Timeout.End]. The caller must limit its wait itself.
func Cancelled(ctx context.Context) <-chan struct{} {
	if t, ok := ctx.(*Timeout); ok {
		return t.Context.Done()
	}
	return ctx.Done()
}

// Err returns why the context has ended, or nil.
func (t *Timeout) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch err := t.Context.Err(); {
	case t.timed != nil:
		return t.timed.Err()
	case err != nil:
		return err
	case t.ended:
		return context.Canceled
	case !t.at.IsZero() && !time.Now().Before(t.at):
		return context.DeadlineExceeded
	}
	return nil
}

// Value asks the context with the timer where there is one, so that the
// context package recognises it as its own and needs no goroutine for it.
func (t *Timeout) Value(key any) any {
	t.mu.Lock()
	asked := t.Context
	if t.timed != nil {
		asked = t.timed
	}
	t.mu.Unlock()
	return asked.Value(key)
}
