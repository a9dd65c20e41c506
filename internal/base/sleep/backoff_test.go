package sleep

import (
	"context"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoffDoublesUpToItsMaximumAndStopsWithTheContext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		began := time.Now()
		var seconds []float64
		for n := range (Backoff{First: time.Second, Max: 5 * time.Second}).Attempts(ctx) {
			if n != len(seconds) {
				t.Errorf("attempt %d has the number %d", len(seconds), n)
			}
			seconds = append(seconds, time.Since(began).Seconds())
		}
		if want := []float64{0, 1, 3, 7, 12, 17}; !slices.Equal(seconds, want) {
			t.Errorf("the attempts were after %v seconds, want %v", seconds, want)
		}
		if waited := time.Since(began); waited != 20*time.Second {
			t.Errorf("it stopped after %v", waited)
		}
	})
}

func TestBackoffDoesNotOverflow(t *testing.T) {
	t.Parallel()
	if got := (Backoff{First: time.Millisecond, Max: time.Hour}).Delay(math.MaxInt); got != time.Hour {
		t.Errorf("got %v", got)
	}
}
