package httpconn

import (
	"context"
	"sync"
	"time"
)

// Timeout is a context like that of context.WithTimeout, but it starts no timer until Done is called. This makes
// it cheap for operations that usually finish without waiting.
type Timeout struct {
	context.Context
	timeout time.Duration
	from    time.Time // when the timeout starts; zero means on first use

	mu     sync.Mutex // guards the fields below
	at     time.Time  // the deadline; zero until it is first needed
	timed  context.Context
	cancel context.CancelFunc // set together with timed
	ended  bool
}

// NewTimeout returns a context that expires timeout after from. If from is zero, the timeout starts at the first
// call of Deadline or Done. The caller must call End.
func NewTimeout(parent context.Context, from time.Time, timeout time.Duration) *Timeout {
	return &Timeout{Context: parent, from: from, timeout: timeout}
}

// Next returns a context with a fresh timeout for the same request's next operation. If t has expired, the new
// timeout counts from t's deadline, so a request cannot resume after the process was paused for a long time.
func (t *Timeout) Next() *Timeout {
	from := time.Now()
	if at, _ := t.Deadline(); at.Before(from) {
		from = at
	}
	return NewTimeout(t.Context, from, t.timeout)
}

// End cancels the context and releases its timer.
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
	return t.deadlineLocked(), true
}

// deadlineLocked returns the deadline, and computes it on the first call. The caller must hold mu.
func (t *Timeout) deadlineLocked() time.Time {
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

// Done implements context.Context. The first call starts the timer.
func (t *Timeout) Done() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timed == nil {
		t.timed, t.cancel = context.WithDeadline(t.Context, t.deadlineLocked())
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

// Err implements context.Context.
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

// Value implements context.Context. It delegates to the timer's context if that exists, so that package context
// can propagate cancellation to child contexts without starting a goroutine.
func (t *Timeout) Value(key any) any {
	t.mu.Lock()
	ctx := t.Context
	if t.timed != nil {
		ctx = t.timed
	}
	t.mu.Unlock()
	return ctx.Value(key)
}
