package pebblekv

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
)

// backfillKeys is how many keys a backfill locks at once.
const backfillKeys = 128

// backfill indexes existing entries. It reads each one again under its lock, because the record of a replaced entry
// could overwrite that of its successor.
type backfill struct {
	pending []kv.Entry // They have only keys.
}

// add notes an entry if it needs a record. Otherwise it ensures that the entry is below the floor.
func (b *backfill) add(e *engine, entry *kv.Entry) error {
	p, err := e.periods.periodOf(millisOf(entry.Version.Time))
	if p != nil || tombstoneList.has(entry) || volatileList.has(entry) {
		b.pending = append(b.pending, kv.Entry{Key: bytes.Clone(entry.Key)})
	}
	return err
}

// commit writes the records of the noted entries, without a sync.
func (b *backfill) commit(e *engine) error {
	w := works.Get().(*work)
	defer w.release()
	w.engine = e
	w.entries = b.pending
	b.pending = nil
	w.place()
	for piece := range slices.Chunk(w.places, backfillKeys) {
		if err := w.backfillPiece(piece); err != nil {
			return err
		}
	}
	return nil
}

func (w *work) backfillPiece(places []place) error {
	defer w.unlock()
	defer w.closeBatch()
	if err := w.stagePiece(places, (*work).backfillKey); err != nil {
		return err
	}
	if err := cmp.Or(w.writable(), w.room.admit(forJoin, int64(w.listed.Len()+w.changed.Len()), w.began)); err != nil {
		return err
	}
	return w.commit(false)
}

func (w *work) backfillKey(places []place) error {
	partition := int(places[0].partition)
	w.key = appendEntryKey(w.key[:0], partition, places[0].key())
	current, err := w.held()
	if current == nil {
		return err
	}
	if err := w.stageIndex(partition, nil, &current.Entry); err != nil {
		return w.mapError("rebuild the change index", err)
	}
	return nil
}
