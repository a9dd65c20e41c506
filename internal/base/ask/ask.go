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
	replies := make([]Reply[M, Out], 0, len(members))
	for _, m := range members {
		if opts.Filter == nil || opts.Filter(m) {
			replies = append(replies, Reply[M, Out]{Member: m})
		}
	}
	isInline := func(i int) bool { return opts.Inline != nil && opts.Inline(replies[i].Member) }
	runAll(ctx, opts.Timeout, len(replies), isInline, func(ctx context.Context, i int) {
		answer, err := call(ctx, replies[i].Member)
		if err != nil {
			replies[i].Err = err
			return
		}
		replies[i].Answer = answer
	})
	return replies
}

// runAll calls run for each index below count, and waits for all calls. It is not generic, so that the binary has its code only once.
func runAll(ctx context.Context, timeout time.Duration, count int, isInline func(int) bool, run func(context.Context, int)) {
	var calls sync.WaitGroup
	defer calls.Wait() // After a panic, this waits for the cancelled calls.
	var cancel context.CancelFunc
	if timeout != 0 {
		ctx, cancel = context.WithTimeout(ctx, timeout)
	} else {
		ctx, cancel = context.WithCancel(ctx)
	}
	defer cancel()
	var inline []int
	for i := range count {
		if isInline(i) {
			inline = append(inline, i)
		} else {
			calls.Go(func() { run(ctx, i) })
		}
	}
	for _, i := range inline {
		run(ctx, i)
	}
	calls.Wait()
}
