// Package transfer says which messages between nodes take noticeable time on a slow link, and provides
// timeouts that allow for them.
package transfer

import (
	"context"
	"time"
)

// Large is the size in bytes from which a message counts as a transfer.
const Large = 64 << 10

// VeryLarge is the size in bytes from which a value is worth an extra round trip to keep its transfer out of
// the way of other requests. For a smaller one, that would be a large part of its time on a fast link.
const VeryLarge = 256 << 10

// MinRate is the slowest transfer that timeouts allow for, in bytes per second.
const MinRate = 64 << 10

// Time returns how long some bytes take at MinRate, rounded down to seconds.
func Time(bytes int) time.Duration { return time.Duration(bytes/MinRate) * time.Second }

// WithTimeout is [context.WithTimeout], except that the timeout starts again whenever a transfer makes
// progress. lastProgress returns when that last happened, and is called on another goroutine. The
// context's Deadline is its parent's.
func WithTimeout(parent context.Context, timeout time.Duration, lastProgress func() time.Time) (context.Context, context.CancelFunc) {
	inner, cancel := context.WithCancelCause(parent)
	go func() {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		for {
			select {
			case <-inner.Done():
				return
			case <-timer.C:
			}
			idle := time.Since(lastProgress())
			if idle >= timeout {
				cancel(context.DeadlineExceeded)
				return
			}
			timer.Reset(timeout - idle)
		}
	}()
	return &timeoutContext{Context: parent, inner: inner}, func() { cancel(context.Canceled) }
}

// timeoutContext reports a timeout as context.DeadlineExceeded. It takes its values from the parent, so
// that derived contexts ask it for the error, and not inner.
type timeoutContext struct {
	context.Context
	inner context.Context
}

func (c *timeoutContext) Done() <-chan struct{} { return c.inner.Done() }

func (c *timeoutContext) Err() error {
	if context.Cause(c.inner) == context.DeadlineExceeded { //nolint:errorlint // a parent's cause may wrap it
		return context.DeadlineExceeded
	}
	return c.inner.Err()
}
