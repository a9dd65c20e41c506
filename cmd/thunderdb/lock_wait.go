package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/client/lock"
	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
)

const (
	// minTry lets even --wait 0s outlast the failover of a frozen node.
	minTry = 5 * time.Second
	// quietWait is how long a wait goes unmentioned without a terminal, because cron mails all output.
	quietWait = 5 * time.Second
)

// acquire takes the lock.
func (r *lockedRun) acquire() (*lock.Lock, error) {
	ctx := nodehttp.WithoutPingFirst(r.cmd.Context()) // A lock's requests are safe to repeat.
	host, _ := os.Hostname()                          // The text only describes the holder.
	opts := lock.Options{TTL: r.ttl, Text: fmt.Sprintf("process %d on %s", os.Getpid(), host)}
	held, err := r.tryOnce(ctx, opts)
	if err == nil {
		return held, nil
	}
	isHeld := errors.Is(err, lock.ErrHeld)
	isOutage := r.isOutage(err)
	hasTime := r.waitUntil.IsZero() || time.Now().Before(r.waitUntil)
	isTemporary := isHeld || isOutage
	if !isTemporary || !hasTime || ctx.Err() != nil {
		return nil, r.notAcquired(err)
	}
	if isOutage || isTerminal(r.cmd.ErrOrStderr()) {
		r.cmd.PrintErrf("thunderdb: waiting for %v\n", err)
	} else {
		stop := r.announceLongWait(ctx)
		defer stop()
	}
	isBrief := false // A request may fail only for lack of time.
	if !r.waitUntil.IsZero() {
		isBrief = time.Until(r.waitUntil) < time.Second
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, r.waitUntil)
		defer cancel()
	}
	held, waitErr := lock.Acquire(ctx, r.db, r.name, opts)
	switch {
	case waitErr == nil:
		return held, nil
	case isBrief && errors.Is(waitErr, context.DeadlineExceeded) && !errors.Is(waitErr, lock.ErrHeld):
		return nil, r.notAcquired(err)
	}
	return nil, r.notAcquired(waitErr)
}

// announceLongWait says who has the lock after quietWait, unless stop is called first.
func (r *lockedRun) announceLongWait(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var announcing sync.WaitGroup
	announcing.Go(func() {
		for sleep.For(ctx, quietWait) {
			holder, err := lock.Inspect(ctx, r.db.db, r.name) // The lock may have changed hands since the first try.
			switch {
			case ctx.Err() != nil, errors.Is(err, client.ErrNotFound):
				continue
			case err == nil:
				err = fmt.Errorf("lock %q: %w: %.200q, with token %d", r.name, lock.ErrHeld, cmp.Or(holder.Text, holder.ID), holder.Token)
			}
			r.cmd.PrintErrf("thunderdb: waiting for %v\n", err)
			return
		}
	})
	return func() {
		cancel()
		announcing.Wait()
	}
}

// isOutage reports whether the error of the first try is worth waiting out. A refused connection may mean a wrong
// address, which must not block the command for ever.
func (r *lockedRun) isOutage(err error) bool {
	for _, transient := range []error{client.ErrUnavailable, client.ErrOverloaded, client.ErrTimeout, client.ErrUnclear, context.DeadlineExceeded} {
		if errors.Is(err, transient) {
			return true
		}
	}
	return oserr.ConnectionRefused(err) && !r.waitUntil.IsZero()
}

// tryOnce makes the first try, which has until the end of --wait, but at least minTry.
func (r *lockedRun) tryOnce(ctx context.Context, opts lock.Options) (*lock.Lock, error) {
	if !r.waitUntil.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, max(time.Until(r.waitUntil), timelimit.Of(minTry)))
		defer cancel()
	}
	return lock.Try(ctx, r.db, r.name, opts)
}

// notAcquired returns the command's error for one of package lock.
func (r *lockedRun) notAcquired(err error) error {
	if interrupted := r.cmd.Context().Err(); interrupted != nil {
		return interrupted
	}
	if errors.Is(err, lock.ErrHeld) {
		r.cmd.PrintErrln(fit(r.cmd.ErrOrStderr(), "thunderdb: "+err.Error()))
		return exitCode(exitConditionFailed)
	}
	return err
}
