package budget

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

func TestWaitInTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := New(10)
		if !b.TryAcquire(4) {
			t.Fatal("an unused budget has no room")
		}
		large := false
		go func() {
			if err := b.Acquire(t.Context(), 8); err != nil {
				t.Error(err)
			}
			large = true
		}()
		synctest.Wait()
		if large || b.TryAcquire(1) {
			t.Fatal("the large part did not wait, or a small one went before it")
		}
		b.Release(4)
		synctest.Wait()
		if !large || !b.TryAcquire(2) || b.TryAcquire(1) {
			t.Error("not 8 and 2 of 10 bytes are taken")
		}
	})
}

func TestWaitAsLongAsTheContextLasts(t *testing.T) {
	t.Parallel()
	b := New(10)
	if !b.TryAcquire(10) {
		t.Fatal("an unused budget has no room")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := b.Acquire(ctx, 1); !errors.Is(err, context.Canceled) {
		t.Errorf("the error is %v", err)
	}
}

// Who asks for more than there is must not wait for ever.
func TestMoreThanAll(t *testing.T) {
	t.Parallel()
	b := New(10)
	if err := b.Acquire(t.Context(), 100); err != nil {
		t.Fatal(err)
	}
	if b.TryAcquire(1) {
		t.Error("something is left")
	}
	b.Release(100)
	if !b.TryAcquire(10) {
		t.Error("not all was given back")
	}
}

// Who asks for nothing does not stand in line: others may wait for what he holds.
func TestNothingIsFree(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := New(10)
		if !b.TryAcquire(10) {
			t.Fatal("an unused budget has no room")
		}
		go func() { _ = b.Acquire(t.Context(), 1) }()
		synctest.Wait()
		if err := b.Acquire(t.Context(), 0); err != nil || !b.TryAcquire(0) || !b.Wanted() {
			t.Errorf("nothing is not there, or nobody waits: %v", err)
		}
		b.Release(10)
		synctest.Wait()
		if b.Wanted() {
			t.Error("somebody waits")
		}
	})
}

func TestNoBound(t *testing.T) {
	t.Parallel()
	var b *Budget
	if err := b.Acquire(t.Context(), 1<<40); err != nil || !b.TryAcquire(1<<40) || b.Size() != 0 {
		t.Error("a nil budget has a bound")
	}
	b.Release(1 << 40)
}
