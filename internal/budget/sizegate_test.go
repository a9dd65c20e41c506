package budget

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
	g, key := NewGate(LargeValue), []byte("k")
	for _, step := range []struct{ size, want int }{{10, 0}, {LargeValue, LargeValue}, {64 << 20, 64 << 20}, {LargeValue - 1, 0}} {
		g.Record(key, step.size)
		if got := g.Expected(key); got != step.want {
			t.Errorf("after a value of %d bytes: got %d, want %d", step.size, got, step.want)
		}
	}
}

func TestSmallKeysNeitherInheritNorEraseASize(t *testing.T) {
	t.Parallel()
	g := NewGate(LargeValue)
	g.Record([]byte("large"), LargeValue)
	for i := range 20 * slots {
		key := fmt.Append(nil, i)
		if got := g.Expected(key); got != 0 {
			t.Fatalf("key %s is expected to have %d bytes", key, got)
		}
		g.Record(key, 1)
	}
	if got := g.Expected([]byte("large")); got != LargeValue {
		t.Errorf("got %d, want %d", got, LargeValue)
	}
}

func TestOversizedValueRunsAloneAndSmallOnesPass(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(2 * LargeValue)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := errors.Join(g.Enter(ctx, 3*LargeValue), g.Enter(ctx, GateWeight(LargeValue-1))); err != nil {
			t.Fatal(err)
		}
		if err := g.Enter(ctx, LargeValue); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v beside an oversized value, want a timeout", err)
		}
		g.Leave(3 * LargeValue)
		if err := g.Enter(t.Context(), 2*LargeValue); err != nil {
			t.Error(err)
		}
	})
}
