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
	// Inline selects the members, usually this node, whose calls run on the caller's goroutine once the
	// others have started. A panic in such a call cancels the others, and then reaches the caller.
	Inline func(M) bool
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
	var calls sync.WaitGroup
	defer calls.Wait() // After a panic, this waits for the cancelled calls.
	var cancel context.CancelFunc
	if opts.Timeout != 0 {
		ctx, cancel = context.WithTimeout(ctx, opts.Timeout)
	} else {
		ctx, cancel = context.WithCancel(ctx)
	}
	defer cancel()
	replies := make([]Reply[M, Out], 0, len(members))
	for _, m := range members {
		if opts.Filter == nil || opts.Filter(m) {
			replies = append(replies, Reply[M, Out]{Member: m})
		}
	}
	run := func(r *Reply[M, Out]) {
		answer, err := call(ctx, r.Member)
		if err != nil {
			r.Err = err
			return
		}
		r.Answer = answer
	}
	var inline []*Reply[M, Out]
	for i := range replies {
		r := &replies[i]
		if opts.Inline != nil && opts.Inline(r.Member) {
			inline = append(inline, r)
		} else {
			calls.Go(func() { run(r) })
		}
	}
	for _, r := range inline {
		run(r)
	}
	calls.Wait()
	return replies
}
