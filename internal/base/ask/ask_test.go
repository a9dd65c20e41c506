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
