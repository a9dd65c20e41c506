package lock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// ErrLost means that a lock has ended before its release, so that someone else may have it.
var ErrLost = errors.New("lost")

const (
	// clockSkew is how much earlier than its TTL a key can expire, because the nodes' clocks differ.
	clockSkew = time.Second
	// checkEvery is how soon a suspension of the machine is noticed, which no timer reports.
	checkEvery = 100 * time.Millisecond
)

// lifetime is how long the lock is certain to last after a successful request was sent.
func (c *claim) lifetime() time.Duration { return c.ttl - clockSkew }

// renewEvery leaves three quarters of the lifetime for a failover.
func (c *claim) renewEvery() time.Duration { return c.lifetime() / 4 }

// left returns what remains of the lifetime.
func (c *claim) left(sent time.Time) time.Duration {
	return timelimit.Left(c.now(), sent.Add(c.lifetime()))
}

// Lock is a lock that has been taken. It is safe for concurrent use.
type Lock struct {
	claim   claim
	token   int64
	ctx     context.Context
	end     context.CancelCauseFunc
	running sync.WaitGroup
	release func() error

	confirmed atomic.Pointer[time.Time] // when the last successful request was sent
	failure   atomic.Pointer[error]     // why none has succeeded since, or nil
}

// hold starts to renew a lock, which a request that was sent at the given time has confirmed.
func (c *claim) hold(ctx context.Context, token int64, sent time.Time) *Lock {
	l := &Lock{claim: *c, token: token}
	l.ctx, l.end = context.WithCancelCause(context.WithoutCancel(ctx))
	l.release = sync.OnceValue(l.free)
	l.confirmed.Store(&sent)
	l.running.Go(l.keepRenewing)
	l.running.Go(l.watchDeadline)
	return l
}

// Token returns the fencing token, which is greater than that of every earlier holder.
func (l *Lock) Token() int64 { return l.token }

// Context returns a context that ends before anyone else can take the lock. Its [context.Cause] then matches [ErrLost]
// and the error of the failed renewals, or is [context.Canceled] after a release. It has the values of the context
// that the lock was taken with, but does not end with it.
func (l *Lock) Context() context.Context { return heldContext{l.ctx, l} }

// Deadline returns when the context will end, unless a renewal succeeds before that. Work that takes time to stop can
// use it to stop early.
func (l *Lock) Deadline() time.Time { return l.confirmed.Load().Add(l.claim.lifetime()) }

// Release ends the context, and frees the lock. It returns [ErrLost] if the lock was lost before. After any other
// error the lock expires by itself. Further calls return the same result.
func (l *Lock) Release() error { return l.release() }

// heldContext checks the deadline whenever it is asked. After a pause, the holder may run before the lock's goroutines do.
type heldContext struct {
	context.Context
	lock *Lock
}

// Done implements context.Context.
func (c heldContext) Done() <-chan struct{} {
	c.lock.checkDeadline()
	return c.Context.Done()
}

// Err implements context.Context.
func (c heldContext) Err() error {
	c.lock.checkDeadline()
	return c.Context.Err()
}

// checkDeadline ends the context if the deadline has passed, and returns the time that is left.
func (l *Lock) checkDeadline() time.Duration {
	left := l.claim.left(*l.confirmed.Load())
	if left > 0 || l.ctx.Err() != nil {
		return left
	}
	if failure := l.failure.Load(); failure != nil {
		l.end(l.lost(fmt.Errorf("it could not be renewed in time: %w", *failure)))
	} else {
		l.end(l.lost(errOverdue))
	}
	return left
}

var (
	errOverdue = errors.New("no renewal was confirmed in time; this process may have been paused")
	errRemoved = errors.New("its key was deleted or has another owner")
)

func (l *Lock) lost(cause error) error {
	return named(l.claim.name, fmt.Errorf("%w: %w", ErrLost, cause))
}

func (l *Lock) watchDeadline() {
	for l.ctx.Err() == nil {
		left := l.checkDeadline()
		sleep.For(l.ctx, min(left, checkEvery))
	}
}

// keepRenewing renews the lock until its context ends. It retries after any error, because even a rejected token may
// be accepted again in time.
func (l *Lock) keepRenewing() {
	c := &l.claim
	var series attempts
	for l.checkDeadline() > 0 && l.ctx.Err() == nil {
		age := c.lifetime() - c.left(*l.confirmed.Load())
		if age < c.renewEvery() {
			sleep.For(l.ctx, min(c.renewEvery()-age, time.Second)) // A short suspension makes the renewal due earlier.
			continue
		}
		sent := c.now()
		result, err := series.run(l.ctx, c.db, c.ifOwned(c.put()))
		switch {
		case err != nil:
			l.failure.Store(new(series.cause))
			series.pause(l.ctx)
		case l.checkDeadline() <= 0:
			return
		case !result.Succeeded:
			l.end(l.lost(errRemoved))
		default:
			l.confirmed.Store(&sent)
			l.failure.Store(nil)
			series = attempts{}
		}
	}
}

// free implements Release.
func (l *Lock) free() error {
	c := &l.claim
	l.checkDeadline()
	l.end(nil)
	l.running.Wait()
	ctx := context.WithoutCancel(l.ctx)
	remove := c.ifOwned(client.TxnDelete(c.lock))
	var series attempts
	if cause := context.Cause(l.ctx); errors.Is(cause, ErrLost) {
		_, _ = series.run(ctx, c.db, remove) // A late renewal may have kept the key. Otherwise it expires.
		return cause
	}
	for {
		result, err := series.run(ctx, c.db, remove)
		inTime := c.left(*l.confirmed.Load()) > 0
		switch {
		case err == nil && !result.Succeeded && series.failures == 0 && inTime:
			return l.lost(errRemoved)
		case err == nil:
			return nil
		case isFinal(err) || series.failures >= fewAttempts || !inTime:
			return named(c.name, fmt.Errorf("not released, so it will expire: %w", series.cause))
		}
		series.pause(ctx)
	}
}
