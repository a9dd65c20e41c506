package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/base/transfer"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// The node gets at most this many operations or bytes at once, so that other requests can pass.
const chunkOps, chunkBytes = 256, 1 << 20

// doAll performs any number of operations on stored entries.
func (l *Layer) doAll(ctx context.Context, ops []kv.Op) []kv.Result {
	const concurrency = 3
	results := make([]kv.Result, len(ops))
	var running sync.WaitGroup
	slots := make(chan struct{}, concurrency)
	for from := 0; from < len(ops); {
		at, to := from, from
		for size := 0; to < len(ops) && to-from < chunkOps && size < chunkBytes; to++ {
			size += valueBytes(ops[to : to+1])
		}
		do := func() {
			copy(results[at:], l.doChunk(ctx, ops[at:to]))
			<-slots
		}
		slots <- struct{}{}
		if from = to; to == len(ops) {
			do()
		} else {
			running.Go(do)
		}
	}
	running.Wait()
	return results
}

// doChunk repeats the operations that fail for a passing reason. The executor's operations allow that.
func (l *Layer) doChunk(ctx context.Context, ops []kv.Op) []kv.Result {
	const tries, backOff = 4, 20 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(storageTimeout)+transfer.Time(valueBytes(ops)))
	defer cancel()
	results := l.node.DoAll(ctx, ops)
	for try := 1; try < tries; try++ {
		var again []kv.Op
		var at []int
		for i := range results {
			if mayPass(results[i].Err) {
				again, at = append(again, ops[i]), append(at, i)
			}
		}
		if len(again) == 0 || !sleep.For(ctx, backOff<<try) {
			break
		}
		for i, r := range l.node.DoAll(ctx, again) {
			if errors.Is(r.Err, kv.ErrFull) && !errors.Is(results[at[i]].Err, peer.ErrNotSent) {
				continue // kv.ErrFull would say that nothing was applied, but the earlier try may have been
			}
			results[at[i]] = r
		}
	}
	return results
}

func mayPass(err error) bool {
	answers := [...]error{kv.ErrNotFound, kv.ErrPrecondition, kv.ErrRefused, kv.ErrFull, kv.ErrTooLarge, peer.ErrLater}
	return err != nil && !slices.ContainsFunc(answers[:], func(answer error) bool { return errors.Is(err, answer) })
}

func valueBytes(ops []kv.Op) (size int) {
	for i := range ops {
		size += len(ops[i].Value) + changeBytes(ops[i].Change)
	}
	return size
}

func changeBytes(c *kv.Change) (size int) {
	if c != nil {
		for _, arg := range c.Args {
			size += len(arg)
		}
	}
	return size
}

// readError returns the error of a read, for which a missing key is none.
func readError(r *kv.Result) error {
	if r.Err == nil || errors.Is(r.Err, kv.ErrNotFound) {
		return nil
	}
	return fmt.Errorf("read for a transaction: %w", r.Err)
}
