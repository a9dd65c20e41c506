package pebblekv

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const (
	// recountKeys is how many entries are counted between two rests.
	recountKeys = 4096
	// recountRest is how many times as long the recount rests as it works.
	recountRest = 3
)

// recount corrects the counts after an excision, which removes entries without reading them. If the expiry index
// was excised, it also fills that again. Clients go on writing, because the correction is a difference.
func (s *Store) recount(ctx context.Context, e *engine) error {
	due := s.incidents.load()
	if !due.Recount {
		return nil
	}
	if err := e.writable(); err != nil {
		return err
	}
	unlock := e.lockAll()
	snapshot := e.db.NewSnapshot()
	inMemory := e.ledger.load()
	unlock()
	defer snapshot.Close()
	saved, err := e.readCounts(snapshot)
	if err != nil {
		return err
	}
	r := recounting{engine: e, snapshot: snapshot, reindex: due.Reindex, next: []byte{prefixEntries}}
	for r.next != nil {
		if len(e.suspects.list()) > 0 {
			return errNewSuspect
		}
		began := time.Now()
		if err := r.step(); err != nil {
			return err
		}
		if !sleep.For(ctx, recountRest*time.Since(began)) {
			return ctx.Err()
		}
	}
	if err := e.db.Merge(countsKey, r.sum.minus(saved).encode(), pebble.Sync); err != nil {
		return e.mapError("write counts", err)
	}
	e.ledger.add(r.sum.minus(inMemory))
	if err := e.trusted(); err != nil {
		return err
	}
	return s.incidents.update(func(h *history) {
		h.Recount = false
		h.Reindex = false
	})
}

// recounting is a recount in progress.
type recounting struct {
	*engine
	snapshot *pebble.Snapshot
	reindex  bool
	next     []byte // It is the key at which to continue, or nil at the end.
	sum      counts
}

// step counts some entries. An index key whose entry has changed meanwhile is dropped when it is due.
func (r *recounting) step() error {
	it, err := r.snapshot.NewIter(&pebble.IterOptions{LowerBound: r.next, UpperBound: []byte{prefixEntries + 1}})
	if err != nil {
		return r.mapError("count", err)
	}
	defer func() { _ = it.Close() }() // it.Error has been asked
	index := r.db.NewBatch()
	defer index.Close()
	r.next = nil
	counted := 0
	for ok := it.First(); ok; ok = it.Next() {
		if counted == recountKeys {
			r.next = append(r.next, it.Key()...)
			break
		}
		counted++
		entry, err := r.scanned(it)
		if err != nil {
			return err
		}
		r.sum.replace(nil, &entry)
		if !r.reindex {
			continue
		}
		partition := int(binary.BigEndian.Uint32(it.Key()[1:]))
		if _, err := stageExpiry(index, partition, nil, &entry); err != nil {
			return r.mapError("write an expiry", err)
		}
	}
	if err := it.Error(); err != nil {
		return r.mapError("count", err)
	}
	if index.Empty() {
		return r.trusted()
	}
	if err := r.db.Apply(index, pebble.NoSync); err != nil {
		return r.mapError("write the expiry index", err)
	}
	r.sweep.lower(expirySpan.Start)
	return r.trusted()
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
