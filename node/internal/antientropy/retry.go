package antientropy

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

var retryBackoff = sleep.Backoff{First: 4 * time.Second, Max: 8 * time.Second}

// failures holds the partitions to retry before the next round, so that the status soon shows whether an error
// persists or has gone.
type failures struct {
	task        *task.Task
	unreadable  map[int]bool // partitions whose digests could not be computed
	unexchanged map[int]bool
	cause       error // It is nil if there is nothing to retry.
	retries     int
	began       time.Time     // start of the current attempt
	took        time.Duration // It is the duration of the last attempt.
}

func (f *failures) addUnreadable(err error, partitions ...int) { f.add(&f.unreadable, err, partitions) }

func (f *failures) addUnexchanged(err error, partitions []int) {
	f.add(&f.unexchanged, err, partitions)
}

func (f *failures) add(set *map[int]bool, err error, partitions []int) {
	if errors.Is(err, kv.ErrFull) || errors.Is(err, kv.ErrTooLarge) || errors.Is(err, damage.ErrPartition) {
		return // The affected node reports it, and an early retry would not help.
	}
	if f.cause == nil || errors.Is(f.cause, context.DeadlineExceeded) { // A timeout must not hide a worse error.
		f.cause = err
	}
	if *set == nil {
		*set = map[int]bool{}
	}
	for _, p := range partitions {
		(*set)[p] = true
	}
}

// take marks the start of a new attempt. It returns and clears the sets of failed partitions.
func (f *failures) take() (unreadable, unexchanged map[int]bool) {
	old := *f
	*f = failures{task: old.task, retries: old.retries, began: time.Now()}
	return old.unreadable, old.unexchanged
}

// report marks the end of an attempt, and reports its outcome to the task.
func (f *failures) report() {
	f.took = time.Since(f.began)
	f.task.Report(f.cause)
	if f.cause == nil {
		f.retries = 0
	}
}

// due returns a channel that receives when it is time to retry, or nil if nothing has failed.
func (f *failures) due() <-chan time.Time {
	if f.cause == nil {
		return nil
	}
	return time.After(max(retryBackoff.Delay(f.retries), task.RestFactor*f.took))
}

// retry repeats what has failed, for the partitions that this node still holds.
func (r *Repairer) retry(ctx context.Context) {
	r.failed.retries++
	unreadable, unexchanged := r.failed.take()
	if len(unreadable) > 0 {
		held := slices.Clone(r.work.Partitions())
		r.rebuildAll(ctx, slices.DeleteFunc(held, func(p int) bool { return !unreadable[p] }))
	}
	r.exchange(ctx, unexchanged)
	r.failed.report()
}
