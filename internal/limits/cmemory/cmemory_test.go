package cmemory

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
)

const mib = 1 << 20

func TestRuntimeGetsWhatCLeaves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		used := []int64{0, 40 * mib, 40*mib + 4096, 250 * mib, 10 * mib}
		ctx, stop := context.WithTimeout(t.Context(), 5*interval+interval/2)
		defer stop()
		outside := func() int64 {
			next := used[0]
			used = used[1:]
			return next
		}
		var limits []int64
		share(ctx, 256*mib, outside, func(limit int64) int64 {
			limits = append(limits, limit/mib)
			return 0
		})
		if want := []int64{216, 64, 246, 256}; !slices.Equal(limits, want) {
			t.Errorf("the limits are %v MiB, want %v", limits, want)
		}
	})
}
