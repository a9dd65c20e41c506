// Package lock provides locks with fencing tokens, for mutual exclusion and leader election.
//
//	l, err := lock.Acquire(ctx, db, "report", lock.Options{})
//	if err != nil {
//		return err
//	}
//	defer l.Release()
//	return work(l.Context(), l.Token())
//
// A [Lock] renews itself in the background. If it cannot, its context ends before anyone else can take the lock. A
// holder can still pause between a check of that context and a write, so the protected resource should also check
// [Lock.Token].
//
// The lock "report" uses the keys "{report}:lock" and "{report}:token". A name that has its own hash tag gets no further
// braces, so "app/{report}" uses "app/{report}:lock" and "app/{report}:token". Programs in other languages can share
// a lock by following docs/use/locks.md.
//
// Locks are not reentrant, and waiters are not served in order.
package lock
