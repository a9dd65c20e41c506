// Package winddown tells work to start nothing new, without cancelling what it has in progress. Unlike after a
// cancellation, the outcome of all that it has started is then known.
package winddown

import "context"

type signalKey struct{}

// On returns a context that ends with parent, unless isGentle accepts the cause. In both cases, its [Signal] ends.
// It does not inherit parent's deadline. The caller must call cancel.
func On(parent context.Context, isGentle func(cause error) bool) (ctx context.Context, cancel context.CancelFunc) {
	ctx, abort := context.WithCancel(context.WithoutCancel(parent))
	detach := context.AfterFunc(parent, func() {
		if !isGentle(context.Cause(parent)) {
			abort()
		}
	})
	return context.WithValue(ctx, signalKey{}, parent), func() {
		detach()
		abort()
	}
}

// Signal returns a context that ends when the work of ctx should start nothing new. It never ends unless ctx is
// derived from [On].
func Signal(ctx context.Context) context.Context {
	if signal, ok := ctx.Value(signalKey{}).(context.Context); ok {
		return signal
	}
	return context.Background()
}
