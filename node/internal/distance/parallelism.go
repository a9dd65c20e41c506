package distance

import (
	"context"
	"runtime"
)

// Parallelism says how a node overlaps batches of writes to use more CPUs. Batches go one at a time, because a larger one takes less
// CPU time for each operation. Once one is full, that saves little more, and it may start beside the others. The zero value overlaps none.
type Parallelism struct {
	Batches int // how many batches of one queue may run at once
	FullOps int // the number of operations that fills a batch
}

// ParallelismOf returns the parallelism for a number of CPUs. Fewer than four overlap no batches.
func ParallelismOf(cpus int) Parallelism {
	const (
		cpusPerBatch = 2
		maxBatches   = 8
		fullOps      = 24
	)
	return Parallelism{Batches: min(cpus/cpusPerBatch, maxBatches), FullOps: fullOps}
}

// AllowsAnother reports whether a full batch may start while some others are running.
func (p Parallelism) AllowsAnother(running int) bool { return running < p.Batches }

type parallelismKey struct{}

// WithParallelism returns a context with which node.New creates a node that has a given parallelism. Simulations use it. The
// value travels in the context, because a field of node.Config would be a permanent part of the API.
func WithParallelism(ctx context.Context, p Parallelism) context.Context {
	return context.WithValue(ctx, parallelismKey{}, p)
}

// ParallelismFrom returns the value of [WithParallelism], or by default the parallelism for the process's CPUs.
func ParallelismFrom(ctx context.Context) Parallelism {
	if p, ok := ctx.Value(parallelismKey{}).(Parallelism); ok {
		return p
	}
	return ParallelismOf(runtime.GOMAXPROCS(0))
}
