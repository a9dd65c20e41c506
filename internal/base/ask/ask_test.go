package ask

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestAllAsksTheSelectedMembersInParallelUntilTheTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		opts := Options[int]{Timeout: 4 * time.Second, Filter: func(m int) bool { return m != 1 }}
		got := All(t.Context(), []int{3, 9, 1, 2}, opts, func(ctx context.Context, m int) (int, error) {
			select {
			case <-time.After(time.Duration(m) * time.Second):
			case <-ctx.Done():
			}
			return 10 * m, ctx.Err()
		})
		want := []Reply[int, int]{{3, 30, nil}, {9, 0, context.DeadlineExceeded}, {2, 20, nil}}
		if took := time.Since(began); !slices.Equal(got, want) || took != opts.Timeout {
			t.Errorf("got %v after %s, want %v after %s", got, took, want, opts.Timeout)
		}
	})
}

func TestInlineCallOverlapsTheOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		opts := Options[int]{Inline: func(m int) bool { return m == 1 }}
		exchange := make(chan int)
		got := All(t.Context(), []int{1, 2}, opts, func(_ context.Context, m int) (int, error) {
			if m == 1 {
				return <-exchange, nil
			}
			exchange <- 10
			return 20, nil
		})
		if want := []Reply[int, int]{{1, 10, nil}, {2, 20, nil}}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestInlinePanicReachesTheCallerAfterTheOtherCallsReturn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		recovered := make(chan any, 1)
		go func() {
			defer func() { recovered <- recover() }()
			opts := Options[int]{Inline: func(m int) bool { return m == 1 }}
			All(t.Context(), []int{1, 2}, opts, func(ctx context.Context, m int) (int, error) {
				if m == 1 {
					panic("broken")
				}
				<-ctx.Done()
				<-release
				return 0, ctx.Err()
			})
		}()
		synctest.Wait()
		if len(recovered) != 0 {
			t.Error("the panic reached the caller while a call was running")
		}
		close(release)
		if got := <-recovered; got != "broken" {
			t.Errorf("recovered %v, want broken", got)
		}
	})
}
