package main

import (
	"cmp"
	"context"
	"os"
	"sync/atomic"
	"time"

	"github.com/pingcap/go-ycsb/pkg/ycsb"
)

// ycsbRunner runs workloads on one system. It replaces go-ycsb's own runner, which goes on after a failed operation.
type ycsbRunner struct {
	side    ycsbSide
	cluster *cluster
	threads int
	records int // that the load stores
	keys    insertedKeys

	generator ycsb.Workload // of the current workload
	turns     ycsbTurns     // of the current workload
}

// ycsbTurns is the results of one system in one workload.
type ycsbTurns struct {
	rates                    samples // thousands of operations per second
	nodeMicros, clientMicros samples // CPU time per operation
}

// ycsbStep performs the next operation of a thread.
type ycsbStep func(ctx context.Context, db ycsb.DB) error

// begin makes a workload the current one.
func (r *ycsbRunner) begin(w ycsbWorkload) (err error) {
	r.keys.settle()
	r.turns = ycsbTurns{}
	r.generator, err = w.generator(r.records, max(r.records, len(r.keys.settled)))
	return err
}

// load stores one of several equal parts of the records.
func (r *ycsbRunner) load(ctx context.Context, part, parts int) error {
	if err := await(ctx, func() error { return r.withStores(ctx, func([]rowStore) error { return nil }) }); err != nil {
		return err // The system has not started to serve.
	}
	count := r.records*(part+1)/parts - r.records*part/parts
	return r.takeTurn(ctx, r.generator.DoInsert, func(step func(thread int) error) (float64, error) {
		var taken atomic.Int64
		return float64(count), parallel(r.threads, func(thread int) error {
			for taken.Add(1) <= int64(count) {
				if err := cmp.Or(step(thread), ctx.Err()); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// run performs the current workload for some time.
func (r *ycsbRunner) run(ctx context.Context, length time.Duration) error {
	return r.takeTurn(ctx, r.generator.DoTransaction, func(step func(thread int) error) (float64, error) {
		_, operations, err := repeat(ctx, r.threads, length, step)
		return operations, err
	})
}

// takeTurn connects the threads, measures drive, and waits until the nodes are idle. drive returns the number of its steps.
func (r *ycsbRunner) takeTurn(ctx context.Context, step ycsbStep, drive func(step func(thread int) error) (float64, error)) error {
	err := r.withStores(ctx, func(stores []rowStore) error {
		var steps []func() error
		for i, store := range stores {
			threadCtx := r.generator.InitThread(ctx, i, r.threads)
			db := &checkedRows{store, &r.keys}
			steps = append(steps, func() error { return step(threadCtx, db) })
		}
		turn := func() (float64, error) { return drive(func(thread int) error { return steps[thread]() }) }
		return r.cluster.fromPageCache(func() error { return r.measure(turn) })
	})
	if err != nil {
		return err
	}
	return r.cluster.awaitIdle(ctx)
}

// withStores connects each thread to a node. It sends a request, because some clients connect only then.
func (r *ycsbRunner) withStores(ctx context.Context, use func([]rowStore) error) error {
	return withConnections(r.cluster, r.threads, r.cluster.nodes, r.side.dial, func(stores []rowStore) error {
		if err := parallel(r.threads, func(i int) error {
			_, err := stores[i].read(ctx, "absent")
			return err
		}); err != nil {
			return err
		}
		return use(stores)
	})
}

// measure adds a turn to the results. do returns the number of its operations.
func (r *ycsbRunner) measure(do func() (float64, error)) error {
	clientBefore, err := cpuTime(os.Getpid())
	if err != nil {
		return err
	}
	var operations float64
	began := time.Now()
	nodeSeconds, err := r.cluster.cpuDuring(func() (err error) {
		operations, err = do()
		return err
	})
	if err != nil {
		return err
	}
	took := time.Since(began)
	clientAfter, err := cpuTime(os.Getpid())
	if err != nil {
		return err
	}
	r.turns.rates = append(r.turns.rates, operations/took.Seconds()/1000)
	r.turns.nodeMicros = append(r.turns.nodeMicros, million*nodeSeconds/operations)
	r.turns.clientMicros = append(r.turns.clientMicros, million*(clientAfter-clientBefore).Seconds()/operations)
	return nil
}
