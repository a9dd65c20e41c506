package lock

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// ErrHeld means that someone else has the lock. The error's text names the holder.
var ErrHeld = errors.New("held by another owner")

const (
	defaultTTL = 15 * time.Second
	minTTL     = 2 * clockSkew
	// pollEvery is the longest pause between two requests of a waiter.
	pollEvery = time.Second
)

// Options configures a lock. The zero value is ready to use.
type Options struct {
	// TTL is how long the lock outlasts a holder that has crashed. The default is 15 s, and the minimum 2 s. With 10 s
	// or more, the lock survives the failure of a node, if the client has the addresses of others.
	TTL time.Duration
	// Text describes the holder to [Inspect], for example by its address.
	Text string
}

// Acquire waits until it has taken the lock, also while the cluster is unavailable. ctx limits only that wait: the
// lock is held until [Lock.Release].
//
// If ctx ends first, the error matches ctx.Err(), and also [ErrHeld] or the error of the failed requests. An error
// that waiting cannot cure, such as [client.ErrForbidden], is returned at once.
func Acquire(ctx context.Context, db Client, name string, opts Options) (*Lock, error) {
	t, err := newTaker(db, name, opts)
	if err != nil {
		return nil, err
	}
	for {
		l, err := t.try(ctx)
		switch {
		case err == nil:
			return l, nil
		case isFinal(err):
			return nil, t.giveUp(ctx, err)
		}
		if !sleep.For(ctx, jittered(pollEvery)) {
			return nil, t.giveUp(ctx, err)
		}
	}
}

// Try is like [Acquire], but returns [ErrHeld] at once if someone else has the lock. It repeats a failed request only
// a few times.
func Try(ctx context.Context, db Client, name string, opts Options) (*Lock, error) {
	t, err := newTaker(db, name, opts)
	if err != nil {
		return nil, err
	}
	l, err := t.try(ctx)
	if err != nil {
		return nil, t.giveUp(ctx, err)
	}
	return l, nil
}

// taker is the state of one call of Acquire or Try.
type taker struct {
	claim
	mayOwn   bool  // A request with an unknown outcome may have taken the lock.
	obstacle error // why the previous try failed
}

func newTaker(db Client, name string, opts Options) (*taker, error) {
	k, err := keysOf(name)
	if err != nil {
		return nil, err
	}
	ttl := cmp.Or(opts.TTL, defaultTTL)
	if ttl < minTTL {
		return nil, named(name, fmt.Errorf("%w: the TTL is %v, but must be at least %v", client.ErrBadRequest, ttl, minTTL))
	}
	c := claim{keys: k, db: db, name: name, id: rand.Text(), text: opts.Text, ttl: ttl, now: time.Now}
	return &taker{claim: c}, nil
}

// try takes the lock if it is free.
func (t *taker) try(ctx context.Context) (*Lock, error) {
	var series attempts
	for {
		deadline, isLimited := ctx.Deadline()
		isHurried := isLimited && time.Until(deadline) < firstLimit
		l, err := t.attempt(ctx, &series)
		if err == nil {
			return l, nil
		}
		t.mayOwn = t.mayOwn || errors.Is(err, client.ErrUnclear)
		if errors.Is(err, ErrHeld) || isFinal(err) {
			t.obstacle = err
			return nil, err
		}
		wasCutShort := isHurried || ctx.Err() != nil // Such a failure says nothing about the cluster.
		if t.obstacle == nil || !wasCutShort {
			t.obstacle = cmp.Or(series.cause, err)
		}
		if series.failures >= fewAttempts || !series.pause(ctx) {
			return nil, t.obstacle
		}
	}
}

var errTooSlow = fmt.Errorf("%w: taking the lock has used up its TTL", client.ErrTimeout)

// attempt sends one request for the lock. If that finds the lock already taken by an earlier one, or has used up much of
// the TTL, a renewal follows, so that the holder starts with nearly all of its time.
func (t *taker) attempt(ctx context.Context, series *attempts) (*Lock, error) {
	sent := t.now()
	result, err := series.run(ctx, t.db, t.take())
	if err != nil {
		return nil, err
	}
	holder, err := holderOf(result.Results)
	if err != nil {
		return nil, err
	}
	if !result.Succeeded && holder.ID != t.id {
		return nil, heldBy(holder)
	}
	t.mayOwn = true
	if result.Succeeded && t.left(sent) > t.lifetime()-t.renewEvery() {
		return t.hold(ctx, holder.Token, sent), nil
	}

	sent = t.now()
	result, err = series.run(ctx, t.db, t.ifOwned(t.put()))
	if err != nil {
		return nil, err
	}
	if !result.Succeeded || t.left(sent) <= 0 {
		series.failures++
		return nil, errTooSlow
	}
	return t.hold(ctx, holder.Token, sent), nil
}

func heldBy(holder Holder) error {
	return fmt.Errorf("%w: %.200q, with token %d", ErrHeld, cmp.Or(holder.Text, holder.ID), holder.Token)
}

// giveUp frees the lock if this call may have taken it, and returns the call's error.
func (t *taker) giveUp(ctx context.Context, err error) error {
	if t.mayOwn {
		var once attempts
		_, _ = once.run(context.WithoutCancel(ctx), t.db, t.ifOwned(client.TxnDelete(t.lock))) // Otherwise it expires.
	}
	if errors.Is(err, client.ErrForbidden) {
		err = fmt.Errorf("%w; the lock's keys are %q and %q, and a name such as app/{report} keeps its prefix", err, t.lock, t.token)
	}
	if end := ctx.Err(); end != nil && !errors.Is(err, end) {
		err = fmt.Errorf("%w; stopped waiting: %w", err, end)
	}
	return named(t.name, err)
}
