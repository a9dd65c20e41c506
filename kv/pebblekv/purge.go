package pebblekv

import (
	"cmp"
	"context"

	"github.com/thunderdb/thunderdb/kv"
)

// Purge implements [kv.Purger]. A large call is committed in several batches. Purge checks ctx between them,
// but cancellation does not interrupt a wait for the disk. On a full disk, it returns [kv.ErrFull] only if the
// reserved space is nearly exhausted or the store is read-only.
func (s *Store) Purge(ctx context.Context, refs []kv.Ref, purged []bool) error {
	clear(purged)
	return s.use(ctx, func(e *engine) error { return e.purge(ctx, refs, purged) })
}

func (e *engine) purge(ctx context.Context, refs []kv.Ref, purged []bool) error {
	w := works.Get().(*work)
	defer w.release()
	w.engine = e
	w.purged = purged
	w.entries = make([]kv.Entry, len(refs))
	for i := range refs {
		w.entries[i] = kv.Entry{Key: refs[i].Key, Version: refs[i].Version}
	}
	return w.inPieces(ctx, backgroundReads, func(w *work, places []place) error {
		w.reclaimer.awaitSpace(ctx)
		return w.commitPiece(places, (*work).purgeKey)
	})
}

func (w *work) reportPurged(index int32, purged bool) {
	if w.purged != nil {
		w.purged[index] = purged
	}
}

// purgeKey adds the removal of a key's entry to the batch, if the stored version is one of those to purge. All
// places must have the same key.
func (w *work) purgeKey(places []place) error {
	places = w.passGate(places)
	if len(places) == 0 {
		return nil
	}
	p := places[0]
	w.key = appendEntryKey(w.key[:0], int(p.partition), p.key())
	old, err := w.held()
	if err != nil || old == nil {
		return err
	}
	for _, p := range places {
		if w.entries[p.index].Version != old.Version {
			continue
		}
		if err := w.room.admit(forPurge, int64(len(old.Key)+overhead)+keyRecordBytes(old.Key), w.began); err != nil {
			w.full = cmp.Or(w.full, err)
			return nil
		}
		w.reportPurged(p.index, true)
		return w.stage(int(p.partition), old, nil)
	}
	return nil
}
