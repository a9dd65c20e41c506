package sizegate

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestExpectedFollowsTheLastRecord(t *testing.T) {
	t.Parallel()
	g, key := New(Large), []byte("k")
	for _, step := range []struct{ size, want int }{{10, 0}, {Large, Large}, {64 << 20, 64 << 20}, {Large - 1, 0}} {
		g.Record(key, step.size)
		if got := g.Expected(key); got != step.want {
			t.Errorf("after a value of %d bytes: got %d, want %d", step.size, got, step.want)
		}
	}
}

func TestSmallKeysNeitherInheritNorEraseASize(t *testing.T) {
	t.Parallel()
	g := New(Large)
	g.Record([]byte("large"), Large)
	for i := range 20 * slots {
		key := fmt.Append(nil, i)
		if got := g.Expected(key); got != 0 {
			t.Fatalf("key %s is expected to have %d bytes", key, got)
		}
		g.Record(key, 1)
	}
	if got := g.Expected([]byte("large")); got != Large {
		t.Errorf("got %d, want %d", got, Large)
	}
}

func TestOversizedValueRunsAloneAndSmallOnesPass(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := New(2 * Large)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := errors.Join(g.Enter(ctx, 3*Large), g.Enter(ctx, Weight(Large-1))); err != nil {
			t.Fatal(err)
		}
		if err := g.Enter(ctx, Large); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v beside an oversized value, want a timeout", err)
		}
		g.Leave(3 * Large)
		if err := g.Enter(t.Context(), 2*Large); err != nil {
			t.Error(err)
		}
	})
}
