package pebblekv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

// emptyDamaged removes the key ranges affected by newly found damage from the database. It removes them from
// every level, so that no older entry reappears. That also removes intact entries, so their SSTables are first
// preserved as hard links.
//
// No claim may wait, so the records of claims are needed only if the engine could not read them. Only the goroutine that runs
// containDamage advances the stage of such incidents.
func (s *Store) emptyDamaged(ctx context.Context, e *engine) error {
	pending := s.incidents.load().tableIncidents()
	if err := e.writable(); err != nil {
		return err
	}
	var damaged extent
	for _, in := range pending {
		damaged = damaged.union(in.extent)
		if in.Stage != stageFound {
			continue
		}
		if err := s.setTablesAside(ctx, e, in); err != nil {
			return fmt.Errorf("set the damaged tables aside: %w", err)
		}
	}
	if err := e.excise(ctx, damaged); err != nil {
		return err
	}
	if err := e.unindex(damaged.Closed); err != nil {
		return err
	}
	return s.incidents.update(func(h *history) {
		h.Recount = h.Recount || !(extent{Derived: true, Claims: true}).contains(damaged)
		h.Reindex = h.Reindex || damaged.Expiry
		for _, in := range h.tableIncidents() {
			in.Stage = stageEmptied
			if len(in.Closed) == 0 { // No entries were lost, so nothing has to be copied from other replicas.
				s.cfg.end(in)
			}
		}
	})
}

// setTablesAside preserves all SSTables that overlap an incident's partitions, by hard-linking them into the
// incident's directory.
func (s *Store) setTablesAside(ctx context.Context, e *engine, in *incident) error {
	e.lockAll()() // Wait for the writes that started before the partitions were closed.
	if err := e.flushMemTables(ctx); err != nil {
		return e.mapError("flush", err)
	}
	if err := e.placement.present(); err != nil {
		return err
	}
	dir := e.keptDir(in.Number)
	if err := e.makeKeptDir(dir); err != nil {
		return err
	}
	tables, err := e.linkTables(ctx, dir, e.spans(extent{Closed: in.Closed, Claims: in.Claims}))
	if err != nil {
		return err
	}
	if err := e.syncDir(dir); err != nil {
		return err
	}
	return s.incidents.update(func(h *history) {
		for _, kept := range h.where(func(other *incident) bool { return other.Number == in.Number }) {
			kept.Stage = stageKept
			kept.Kept = dir
			kept.Tables = tables
		}
	})
}

// makeKeptDir durably creates dir, a subdirectory of "damaged".
func (c *config) makeKeptDir(dir string) error {
	if err := c.fs.MkdirAll(dir, 0o700); err != nil {
		return unavailable(err)
	}
	return errors.Join(c.syncDir(c.path(keptName)), c.syncDir(c.dir))
}

// linkTables links the tables that overlap spans into a directory, and returns them. It starts again if a compaction
// has replaced one meanwhile.
func (e *engine) linkTables(ctx context.Context, dir string, spans []pebble.KeyRange) ([]integrity.SalvageTable, error) {
	var missing []string // These files were not found in the previous attempt.
	for ctx.Err() == nil {
		tables, err := e.tables()
		if err != nil {
			return nil, err
		}
		var linked []integrity.SalvageTable
		complete := true
		for _, t := range tables {
			name := tableName(&t)
			if !overlapsAny(&t, spans) || slices.Contains(missing, name) { // A missing file that Pebble still lists is lost.
				continue
			}
			err := vfs.LinkOrCopy(e.fs, e.tablePath(&t), e.fs.PathJoin(dir, name))
			switch {
			case errors.Is(err, fs.ErrNotExist):
				missing = append(missing, name)
				complete = false
			case err == nil, errors.Is(err, fs.ErrExist), oserr.UnreadableData(err):
				linked = append(linked, integrity.SalvageTable{Name: name, Smallest: t.Smallest.UserKey, Largest: t.Largest.UserKey})
			default:
				return nil, unavailable(err)
			}
		}
		if complete {
			return linked, nil
		}
	}
	return nil, ctx.Err()
}

func overlapsAny(t *pebble.SSTableInfo, spans []pebble.KeyRange) bool {
	compare := pebble.DefaultComparer.Compare
	return slices.ContainsFunc(spans, func(span pebble.KeyRange) bool {
		return compare(span.Start, t.Largest.UserKey) <= 0 && compare(t.Smallest.UserKey, span.End) < 0
	})
}

// excise removes the key ranges of x from the database. If they include the metadata, it restores that from memory.
//
// Pebble reads the SSTables at the edges of each range. If it finds more damage there, that table is queued for
// inspection, and the next attempt removes a larger range.
func (e *engine) excise(ctx context.Context, x extent) error {
	defer e.lockAll()()
	e.metaMu.RLock() // Only read-lock, because an excision can start a new log, which needs a checkpoint.
	defer e.metaMu.RUnlock()
	defer e.notifyUnknown(x.Closed)
	defer e.cached.clear()
	var failed error
	if x.Derived {
		failed = e.resetDerived(func() error { return e.exciseSpans(ctx, x) })
	} else {
		failed = e.exciseSpans(ctx, x)
	}
	if x.Metadata {
		failed = errors.Join(failed, e.writeAllMeta(e.meta))
	}
	if failed != nil {
		return failed
	}
	return e.dropSummaries(x.Closed) // Until this is durable, the partitions stay closed and are excised again.
}

func (e *engine) exciseSpans(ctx context.Context, x extent) (failed error) {
	for _, span := range e.spans(x) {
		if err := e.db.Excise(ctx, span); err != nil {
			failed = e.mapError("remove the damaged keys", err)
		}
	}
	return failed
}

// unindex deletes the keys of damaged partitions from the expiry index. After a downgrade, an earlier release
// would treat them as corruption. It needs no lock, because these partitions do not accept writes yet.
func (e *engine) unindex(closed []int) error {
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: expirySpan.Start, UpperBound: expirySpan.End})
	if err != nil {
		return e.mapError("read the expiry index", err)
	}
	defer e.meter.prompt.finish(it)
	var stale [][]byte
	for ok := it.First(); ok; ok = it.Next() {
		_, partition, _, err := parseExpiryKey(it.Key())
		if err != nil {
			return e.corrupt(err)
		}
		if _, found := slices.BinarySearch(closed, partition); found {
			stale = append(stale, bytes.Clone(it.Key()))
		}
		if len(stale) < pieceKeys {
			continue
		}
		if err := e.deleteIndexKeys(stale); err != nil {
			return err
		}
		stale = nil
	}
	if err := it.Error(); err != nil {
		return e.mapError("read the expiry index", err)
	}
	return e.deleteIndexKeys(stale)
}

func (e *engine) deleteIndexKeys(keys [][]byte) error {
	batch := e.db.NewBatch()
	defer batch.Close()
	for _, key := range keys {
		if err := batch.Delete(key, nil); err != nil {
			return e.mapError("write the expiry index", err)
		}
	}
	if err := e.db.Apply(batch, pebble.Sync); err != nil {
		return e.mapError("write the expiry index", err)
	}
	return e.trusted()
}
