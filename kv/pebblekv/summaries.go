package pebblekv

import (
	"cmp"
	"context"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// summaries implements [derived.Summaries] for a store.
type summaries struct{ store *Store }

// Summary implements [derived.Summaries].
func (s summaries) Summary(partition int) (derived.Summary, bool) {
	e := s.store.now.Load().engine
	if e == nil {
		return derived.Summary{}, false
	}
	held, built := e.visibleSummary(partition, nil)
	return held, built && e.trusted() == nil
}

// Build implements [derived.Summaries].
func (s summaries) Build(ctx context.Context, partition int) error {
	return s.store.use(ctx, func(e *engine) error { return e.build(ctx, partition) })
}

// Verify implements [derived.Summaries].
func (s summaries) Verify(ctx context.Context, partition int) error {
	return s.store.use(ctx, func(e *engine) error {
		_, err := e.summarize(ctx, partition, partition+1, nil)
		return err
	})
}

// Expiring implements [derived.Summaries].
func (s summaries) Expiring(ctx context.Context, until int64, visit func(key []byte, expires int64) bool) error {
	return s.store.useBesideClaims(ctx, func(e *engine) error {
		before := s.store.incidents.load().lacksExpiries()
		it, err := e.expired(e.sweep.bound(), until)
		if err != nil {
			return err
		}
		defer e.meter.prompt.finish(it)
		if before || s.store.incidents.load().lacksExpiries() {
			return errReindexing
		}
		for ok := it.First(); ok && ctx.Err() == nil; ok = it.Next() {
			expires, _, key, err := parseExpiryKey(it.Key())
			if err != nil {
				return e.corrupt(err)
			}
			if e.claims.find(key) == nil && !visit(key, expires) { // A claim does not expire.
				break
			}
		}
		if err := it.Error(); err != nil {
			return e.mapError("read the expiry index", err)
		}
		return cmp.Or(ctx.Err(), e.trusted())
	})
}

// stageSummary updates the partition's summary and the index of timed entries for the replacement of old with
// now. Either may be nil.
func (w *work) stageSummary(partition int, old *head, now *kv.Entry) error {
	key := w.key[entryHeader:]
	change := summaryChange(key, old, now)
	w.summarized.Add(partition, change)
	switch {
	case change.Timed > 0:
		return w.batch.Set(timedKey(partition, key), nil, nil)
	case change.Timed < 0:
		return w.batch.Delete(timedKey(partition, key), nil)
	}
	return nil
}

// summaryChange returns the change by which now replaces old. Either may be nil.
func summaryChange(key []byte, old *head, now *kv.Entry) derived.Change {
	var before, after derived.Head
	if old != nil {
		before = derived.Head{Entry: &old.Entry, ValueBytes: old.size, Timed: old.timed}
	}
	if now != nil {
		after = derived.HeadOf(now, isTimed(now))
	}
	return derived.ChangeOf(key, before, after)
}

// dropSummary adds the removal of a partition's summary and per-partition indexes to the batch, and marks its
// keys for pruning from the key index. All keys must be locked.
func (w *work) dropSummary(partition int) error {
	w.summarized.Drop(partition)
	if err := w.markEmptied(partition); err != nil {
		return err
	}
	if err := w.dropIndexes(partition); err != nil {
		return err
	}
	if held, built := w.sums.Summary(partition); built && held.Timed == 0 {
		return nil
	}
	return w.batch.DeleteRange(timedKey(partition, nil), timedKey(partition+1, nil), nil)
}

// dropSummaries durably empties the summaries of partitions that were excised. All keys must be locked.
func (e *engine) dropSummaries(partitions []int) error {
	defer sleep.Wake(e.emptied)
	w := work{engine: e}
	w.begin(0)
	defer w.closeBatch()
	for _, partition := range partitions {
		if err := w.dropSummary(partition); err != nil {
			return e.mapError("empty a summary", err)
		}
	}
	return w.commit(true)
}
