package timelimit

import (
	"context"
	"time"
)

// This file says which messages between nodes take noticeable time on a slow link, and provides
// timeouts that allow for them.

// LargeTransfer is the size in bytes from which a message counts as a transfer.
const LargeTransfer = 64 << 10

// VeryLargeTransfer is the size in bytes from which a value is worth an extra round trip to keep its transfer out of
// the way of other requests. For a smaller one, that would be a large part of its time on a fast link.
const VeryLargeTransfer = 256 << 10

// MinTransferRate is the slowest transfer that timeouts allow for, in bytes per second.
const MinTransferRate = 64 << 10

// ForTransfer returns how long some bytes take at MinTransferRate, rounded down to seconds.
func ForTransfer(bytes int) time.Duration { return time.Duration(bytes/MinTransferRate) * time.Second }

// WithProgress is [context.WithTimeout], except that the timeout starts again whenever a transfer makes
// progress. lastProgress returns when that last happened, and is called on another goroutine. The
// context's Deadline is its parent's.
func WithProgress(parent context.Context, timeout time.Duration, lastProgress func() time.Time) (context.Context, context.CancelFunc) {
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
