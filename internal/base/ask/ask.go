// Package ask calls several members of a cluster in parallel. No call outlives the function that started it.
package ask

import (
	"context"
	"sync"
	"time"
)

// Options limits the calls of [All]. M is the type that identifies a member.
type Options[M any] struct {
	// Timeout bounds all calls together. With zero, only the context bounds them.
	Timeout time.Duration
	// Filter selects the members to ask, or all if it is nil. It runs on the caller's goroutine.
	Filter func(M) bool
}

// Reply is the outcome of the call to one member.
type Reply[M, Out any] struct {
	Member M
	Answer Out // It is the zero value if Err is set.
	Err    error
}

// All runs call concurrently for the selected members, and returns their replies in the order of members.
// It waits for every call, so call must return when its context is done.
func All[Out, M any](ctx context.Context, members []M, opts Options[M], call func(context.Context, M) (Out, error)) []Reply[M, Out] {
	if opts.Timeout != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, opts.Timeout)
		defer cancel()
	}
	replies := make([]Reply[M, Out], 0, len(members))
	for _, m := range members {
		if opts.Filter == nil || opts.Filter(m) {
			replies = append(replies, Reply[M, Out]{Member: m})
		}
	}
	var calls sync.WaitGroup
	for i := range replies {
		r := &replies[i]
		calls.Go(func() {
			answer, err := call(ctx, r.Member)
			if err != nil {
				r.Err = err
				return
			}
			r.Answer = answer
		})
	}
	calls.Wait()
	return replies
}
