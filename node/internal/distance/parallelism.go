package distance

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

// ParallelismSource is the peer.Pool of a simulation, which chooses its node's parallelism.
type ParallelismSource interface{ Parallelism() Parallelism }
