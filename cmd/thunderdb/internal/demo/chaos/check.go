package chaos

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// atOnce is how many keys one request reads or deletes.
const atOnce = 500

// Check reads back every key that was written, and records any lost writes. Call it after Run has returned. An
// error means that not all keys were read, because ctx was done or a request failed permanently.
func (w *Workload) Check(ctx context.Context) error {
	return w.each(ctx, client.GetOp, func(one *writer, number int, r *client.BatchResult) {
		one.compare(one.key(number), &one.records[number], string(r.RawValue()))
	})
}

// Clean deletes all keys that were written.
func (w *Workload) Clean(ctx context.Context) error {
	var late time.Time // the latest time at which a failed write may still take effect
	for _, one := range w.writers {
		for i := range one.records {
			if r := &one.records[i]; r.lingers.After(late) {
				late = r.lingers
			}
		}
	}
	if !sleep.For(ctx, time.Until(late)) {
		return ctx.Err()
	}
	return w.each(ctx, client.DeleteOp, func(*writer, int, *client.BatchResult) {})
}

// each applies op to every key that was written, retries failures, and passes each result to done.
func (w *Workload) each(ctx context.Context, op func(key string) client.BatchOp, done func(*writer, int, *client.BatchResult)) error {
	for _, one := range w.writers {
		var numbers []int
		for number := range one.records {
			if one.records[number].tried.number > 0 {
				numbers = append(numbers, number)
			}
		}
		for some := range slices.Chunk(numbers, atOnce) {
			if err := one.batch(ctx, some, op, done); err != nil {
				return err
			}
		}
	}
	return nil
}

// batch applies op to the writer's keys with the given numbers in one request. It retries the keys that fail
// until ctx is done or the request fails permanently.
func (w *writer) batch(ctx context.Context, numbers []int, op func(key string) client.BatchOp, done func(*writer, int, *client.BatchResult)) error {
	for {
		ops := make([]client.BatchOp, len(numbers))
		for i, number := range numbers {
			ops[i] = op(w.key(number))
		}
		n := w.pick(time.Now())
		results, err := n.Batch(ctx, ops)
		n.note(err, time.Now())
		if isPermanent(err) {
			return err
		}
		var left []int
		for i := range results {
			if r := &results[i]; r.Status < 300 || r.Status == 404 {
				done(w, numbers[i], r)
			} else {
				left = append(left, numbers[i])
				err = r.Err()
			}
		}
		if err == nil {
			return nil
		}
		if results != nil {
			numbers = left
		}
		if !sleep.For(ctx, tryAgainAfter) {
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}
