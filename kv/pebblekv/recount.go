package pebblekv

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

var errReindexing = fmt.Errorf("%w: the expiry index is being rebuilt", kv.ErrUnavailable)

// lacksExpiries reports whether the expiry index may be incomplete.
func (h *history) lacksExpiries() bool {
	return h.Reindex || slices.ContainsFunc(h.tableIncidents(), func(in *incident) bool { return in.Expiry })
}

// recount corrects the counts after an excision, which removes entries without reading them. If the expiry index
// was excised, it also fills that again.
func (s *Store) recount(ctx context.Context, e *engine) error {
	due := s.incidents.load()
	if !due.Recount {
		return nil
	}
	if err := e.writable(); err != nil {
		return err
	}
	for partition := range e.partitions {
		if len(e.suspects.list()) > 0 {
			return errNewSuspect
		}
		if err := e.build(ctx, partition); err != nil {
			return err
		}
		if held, _ := e.sums.Summary(partition); !due.Reindex || held.Expiring() == 0 {
			continue
		}
		if err := resting(ctx, func() error { return e.reindex(ctx, partition) }); err != nil {
			return err
		}
	}
	if err := e.countFromSummaries(); err != nil {
		return err
	}
	return s.incidents.update(func(h *history) {
		h.Recount = false
		h.Reindex = false
	})
}

// reindex adds a partition's entries to the expiry index. If an entry changes meanwhile, its stale index record
// is removed once its time has passed.
func (e *engine) reindex(ctx context.Context, partition int) error {
	defer e.sweep.lower(expirySpan.Start)
	reader := rereader{engine: e, from: e.db}
	return reader.read(ctx, partition, func(batch *pebble.Batch, _ int, entry *kv.Entry) error {
		_, err := stageExpiry(batch, partition, nil, entry)
		return err
	})
}

// verifyCounts corrects the counts if they differ from the summaries. It does nothing until all are built.
func (e *engine) verifyCounts() error {
	if sum, built := e.sumOfSummaries(); !built || sum == e.ledger.load() {
		return nil
	}
	if err := e.countFromSummaries(); !errors.Is(err, derived.ErrNotBuilt) {
		return err
	}
	return nil
}

// sumOfSummaries adds up the counts in all partitions' summaries. The result is exact while all keys are
// locked. It returns false unless all summaries are built.
func (e *engine) sumOfSummaries() (counts, bool) {
	var sum counts
	for partition := range e.partitions {
		held, built := e.sums.Summary(partition)
		if !built {
			return counts{}, false
		}
		sum.add(counts{entries: held.Entries, keys: held.Keys(), bytes: held.Bytes})
	}
	return sum, true
}

// countFromSummaries sets the counts to the sum of the summaries, or returns [derived.ErrNotBuilt]. It blocks
// writes only briefly, because it applies the correction as a delta.
func (e *engine) countFromSummaries() error {
	e.recountMu.Lock()
	defer e.recountMu.Unlock()
	unlock := e.lockAll()
	snapshot := e.db.NewSnapshot()
	inMemory := e.ledger.load()
	sum, built := e.sumOfSummaries()
	unlock()
	defer snapshot.Close()
	if !built {
		return derived.ErrNotBuilt
	}
	saved, err := e.readCounts(snapshot)
	if err != nil {
		return err
	}
	if err := e.db.Merge(countsKey, sum.minus(saved).encode(), pebble.Sync); err != nil {
		return e.mapError("write counts", err)
	}
	e.ledger.add(sum.minus(inMemory))
	return e.trusted()
}

// readCounts returns the counts that are saved in the database.
func (e *engine) readCounts(from pebble.Reader) (counts, error) {
	data, closer, err := from.Get(countsKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return counts{}, nil
	}
	if err != nil {
		return counts{}, e.mapError("read counts", err)
	}
	defer closer.Close()
	return parseCounts(data)
}
