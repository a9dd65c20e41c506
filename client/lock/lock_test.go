package lock

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const testTTL = 10 * time.Second

var tenSeconds = Options{TTL: testTTL}

// onFakeClock runs a parallel test in a bubble.
func onFakeClock(t *testing.T, test func(*testing.T, *fakeStore)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, newFakeStore()) })
}

func mustTake(t *testing.T, db Client, opts Options) *Lock {
	t.Helper()
	l, err := Try(t.Context(), db, "job", opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Release() })
	return l
}

func wantAll(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Errorf("%v does not match %v", err, target)
		}
	}
}

func hang(ctx context.Context) (*client.TxnResult, error) {
	<-ctx.Done()
	return nil, fmt.Errorf("%w: %w", client.ErrUnclear, ctx.Err())
}

func TestLockOutlastsItsTTLAndTheContextOfItsWait(t *testing.T) {
	onFakeClock(t, func(t *testing.T, db *fakeStore) {
		ctx, cancel := context.WithCancel(t.Context())
		l, err := Acquire(ctx, db, "job", Options{Text: "10.0.0.7:80 east"})
		if err != nil {
			t.Fatal(err)
		}
		cancel()
		time.Sleep(time.Hour)
		holder, err := Inspect(t.Context(), db, "job")
		if err != nil || holder.Text != "10.0.0.7:80 east" || holder.Token != l.Token() || l.Context().Err() != nil {
			t.Errorf("the holder is %+v, %v, and its context has %v", holder, err, l.Context().Err())
		}
		if err := errors.Join(l.Release(), l.Release()); err != nil {
			t.Error(err)
		}
		wantAll(t, context.Cause(l.Context()), context.Canceled)
		_, err = Inspect(t.Context(), db, "job")
		wantAll(t, err, client.ErrNotFound)
	})
}

func TestRenewalsPassAFrozenNodeAndAFailover(t *testing.T) {
	onFakeClock(t, func(t *testing.T, db *fakeStore) {
		l := mustTake(t, db, tenSeconds)
		thaw := time.Now().Add(6 * time.Second)
		db.inject(func(ctx context.Context, apply func() *client.TxnResult) (*client.TxnResult, error) {
			if time.Now().Before(thaw) {
				return hang(ctx)
			}
			return apply(), nil
		})
		time.Sleep(time.Minute)
		if err := l.Release(); err != nil {
			t.Error(err)
		}
	})
}

func TestLockWorksOnAClusterThatIsSlowerThanAFirstAttempt(t *testing.T) {
	onFakeClock(t, func(t *testing.T, db *fakeStore) {
		db.inject(func(ctx context.Context, apply func() *client.TxnResult) (*client.TxnResult, error) {
			result := apply()
			if !sleep.For(ctx, 2*time.Second) {
				return hang(ctx)
			}
			return result, nil
		})
		l := mustTake(t, db, Options{})
		time.Sleep(time.Hour)
		if err := l.Release(); err != nil || l.Token() != 1 {
			t.Errorf("got %v and token %d, want 1", err, l.Token())
		}
	})
}

// A node is told nine tenths of the client's time limit, and rejects a transaction that cannot start by then.
func TestAttemptsGrowIfNodesRejectThemForLackOfTime(t *testing.T) {
	onFakeClock(t, func(t *testing.T, db *fakeStore) {
		const needed = 1200 * time.Millisecond
		l := mustTake(t, db, Options{})
		db.inject(func(ctx context.Context, apply func() *client.TxnResult) (*client.TxnResult, error) {
			deadline, _ := ctx.Deadline()
			allowed := time.Until(deadline) * 9 / 10
			sleep.For(ctx, min(needed, allowed))
			if allowed < needed {
				return nil, client.ErrUnavailable
			}
			return apply(), nil
		})
		time.Sleep(time.Minute)
		if err := l.Release(); err != nil {
			t.Error(err)
		}
	})
}

func TestContextEndsWithTheCauseBeforeTheKeyExpires(t *testing.T) {
	onFakeClock(t, func(t *testing.T, db *fakeStore) {
		taken := time.Now()
		l := mustTake(t, db, tenSeconds)
		derived, cancel := context.WithCancel(l.Context())
		defer cancel()
		db.fail(client.ErrUnavailable)
		time.Sleep(testTTL / 2)
		db.inject(func(ctx context.Context, _ func() *client.TxnResult) (*client.TxnResult, error) { return hang(ctx) })
		<-derived.Done()
		if held := time.Since(taken); held != testTTL-clockSkew {
			t.Errorf("the context ended after %v", held)
		}
		wantAll(t, context.Cause(derived), ErrLost, client.ErrUnavailable)
		wantAll(t, l.Release(), ErrLost)
	})
}

func TestHolderLeavesItsSuccessorAlone(t *testing.T) {
	onFakeClock(t, func(t *testing.T, db *fakeStore) {
		remove := client.Txn{Then: []client.TxnOp{client.TxnDelete("{job}:lock")}}
		first := mustTake(t, db, tenSeconds)
		db.apply(remove)
		second := mustTake(t, db, tenSeconds)
		wantAll(t, first.Release(), ErrLost)
		db.apply(remove)
		third := mustTake(t, db, tenSeconds)
		<-second.Context().Done()
		wantAll(t, second.Release(), ErrLost, errRemoved)
		if err := third.Release(); err != nil || third.Token() != 3 {
			t.Errorf("got %v and token %d, want 3", err, third.Token())
		}
	})
}

// The timers of a bubble stand for a monotonic clock that has stopped, and the lock's own clock for the wall clock.
func TestSuspensionEndsTheContext(t *testing.T) {
	onFakeClock(t, func(t *testing.T, db *fakeStore) {
		for _, asks := range []bool{true, false} {
			var suspended atomic.Int64
			taker, _ := newTaker(db, fmt.Sprint(asks), tenSeconds)
			taker.now = func() time.Time { return time.Now().Add(time.Duration(suspended.Load())) }
			l, err := taker.try(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			done := l.Context().Done()
			synctest.Wait()
			woke := time.Now()
			suspended.Store(int64(testTTL))
			if asks && l.Context().Err() == nil {
				t.Error("the first check after the suspension found the lock held")
			}
			<-done
			if took := time.Since(woke); took > checkEvery {
				t.Errorf("the context ended after %v", took)
			}
			wantAll(t, l.Release(), ErrLost, errOverdue)
		}
	})
}

func TestWaiterAsksRarelyAndGetsAReleasedLockSoon(t *testing.T) {
	onFakeClock(t, func(t *testing.T, db *fakeStore) {
		const held = 100 * time.Second
		first := mustTake(t, db, Options{TTL: time.Hour})
		began := time.Now()
		time.AfterFunc(held, func() { first.Release() })
		second, err := Acquire(t.Context(), db, "job", Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer second.Release()
		if late := time.Since(began) - held; late < 0 || late > time.Second || db.count() > 200 || second.Token() != 2 {
			t.Errorf("got token %d after %d requests, %v after the release", second.Token(), db.count(), late)
		}
	})
}

func TestWaitEndsWithItsObstacle(t *testing.T) {
	onFakeClock(t, func(t *testing.T, db *fakeStore) {
		wait := func() (time.Duration, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			_, err := Acquire(ctx, db, "job", Options{})
			return time.Since(began), err
		}
		mustTake(t, db, Options{TTL: time.Hour, Text: "web1"})
		// A node rejects a request that has too little time left.
		time.AfterFunc(time.Minute-time.Second+time.Nanosecond, func() { db.fail(client.ErrUnavailable) })
		_, err := wait()
		wantAll(t, err, context.DeadlineExceeded, ErrHeld)
		if !strings.Contains(err.Error(), `"web1"`) {
			t.Errorf("%v does not name the holder", err)
		}

		db.fail(client.ErrUnavailable)
		_, err = wait()
		wantAll(t, err, context.DeadlineExceeded, client.ErrUnavailable)
		_, err = Try(t.Context(), db, "job", Options{})
		wantAll(t, err, client.ErrUnavailable)

		db.fail(client.ErrForbidden)
		if took, err := wait(); took > 0 || !errors.Is(err, client.ErrForbidden) {
			t.Errorf("got %v after %v, want the rejection at once", err, took)
		}
	})
}

func TestInterruptedWaiterLeavesNoLockBehind(t *testing.T) {
	onFakeClock(t, func(t *testing.T, db *fakeStore) {
		ctx, cancel := context.WithCancel(t.Context())
		db.inject(func(ctx context.Context, apply func() *client.TxnResult) (*client.TxnResult, error) {
			apply()
			db.inject(nil)
			cancel()
			return hang(ctx)
		})
		_, err := Acquire(ctx, db, "job", Options{})
		wantAll(t, err, context.Canceled)
		_, err = Inspect(t.Context(), db, "job")
		wantAll(t, err, client.ErrNotFound)
	})
}

func TestReleaseWhoseAnswerIsLostSucceeds(t *testing.T) {
	onFakeClock(t, func(t *testing.T, db *fakeStore) {
		l := mustTake(t, db, tenSeconds)
		db.inject(func(ctx context.Context, apply func() *client.TxnResult) (*client.TxnResult, error) {
			apply()
			db.inject(nil)
			return hang(ctx)
		})
		if err := l.Release(); err != nil {
			t.Error(err)
		}
	})
}

func TestInvalidArgumentsSendNothing(t *testing.T) {
	onFakeClock(t, func(t *testing.T, db *fakeStore) {
		for name, ttl := range map[string]time.Duration{"": 0, "short": time.Second, "negative": -time.Minute} {
			_, err := Acquire(t.Context(), db, name, Options{TTL: ttl})
			wantAll(t, err, client.ErrBadRequest)
		}
		if db.count() > 0 {
			t.Errorf("sent %d requests", db.count())
		}
	})
}
