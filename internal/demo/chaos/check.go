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

// Check reads all keys that were written, when Run has returned. Its error says that ctx has ended before
// all were read.
func (w *Workload) Check(ctx context.Context) error {
	return w.each(ctx, client.GetOp, func(one *writer, number int, r *client.BatchResult) {
		one.compare(one.key(number), &one.records[number], string(r.RawValue()))
	})
}

// Clean deletes all keys that were written.
func (w *Workload) Clean(ctx context.Context) error {
	var late time.Time // until when a write that was refused may still be carried out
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

// each does something to each key that was written, and repeats it where it fails.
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

// batch does that to some keys of a writer.
func (w *writer) batch(ctx context.Context, numbers []int, op func(key string) client.BatchOp, done func(*writer, int, *client.BatchResult)) error {
	for {
		ops := make([]client.BatchOp, len(numbers))
		for i, number := range numbers {
			ops[i] = op(w.key(number))
		}
		n := w.pick(time.Now())
		results, err := n.Batch(ctx, ops)
		n.note(err, time.Now())
		if hopeless(err) {
			return err
		}
		var left []int
		for i := range results {
			if r := &results[i]; r.Status < 300 || r.Status == 404 {
				done(w, numbers[i], r)
			} else {
				left, err = append(left, numbers[i]), r.Err()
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
