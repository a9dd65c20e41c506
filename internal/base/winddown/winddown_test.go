package winddown

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

func TestOnlyAGentleCauseLeavesWorkRunning(t *testing.T) {
	t.Parallel()
	gentle := errors.New("gentle")
	for cause, want := range map[error]error{gentle: nil, errors.New("other"): context.Canceled} {
		synctest.Test(t, func(t *testing.T) {
			parent, end := context.WithCancelCause(t.Context())
			ctx, cancel := On(parent, func(err error) bool { return errors.Is(err, gentle) })
			defer cancel()
			end(cause)
			synctest.Wait()
			if signaled := context.Cause(Signal(ctx)); !errors.Is(ctx.Err(), want) || !errors.Is(signaled, cause) {
				t.Errorf("after %v: the context has %v and its signal %v, want %v and the cause", cause, ctx.Err(), signaled, want)
			}
			if err := Signal(parent).Err(); err != nil {
				t.Errorf("the signal of a plain context has ended: %v", err)
			}
		})
	}
}
