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

// emptyDamaged removes the keys of all new incidents from the database. They are removed from every level, so that
// no older entry reappears. That includes intact entries, so their tables are first set aside by hard links.
//
// Only this goroutine adds such incidents, or advances them.
func (s *Store) emptyDamaged(ctx context.Context, e *engine) error {
	pending := s.incidents.load().tableIncidents()
	if len(pending) == 0 {
		return nil
	}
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
		h.Recount = h.Recount || !(extent{Derived: true}).contains(damaged)
		h.Reindex = h.Reindex || damaged.Expiry
		for _, in := range h.tableIncidents() {
			in.Stage = stageEmptied
			if len(in.Closed) == 0 { // The store needs no other replica for this.
				s.cfg.end(in)
			}
		}
	})
}

// setTablesAside links the tables with keys of an incident's partitions into its directory.
func (s *Store) setTablesAside(ctx context.Context, e *engine, in *incident) error {
	e.lockAll()() // Writes that passed the gate before it closed have ended now.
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
	tables, err := e.linkTables(ctx, dir, e.spans(extent{Closed: in.Closed}))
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

// makeKeptDir durably creates a directory in the one for files that are set aside.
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
			if !overlapsAny(&t, spans) || slices.Contains(missing, name) { // A file that is still listed is lost.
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

// excise removes an extent from the database, and writes the metadata again if it is part of that.
//
// Pebble reads the tables at the edges of each span. If it meets other damage there, that table becomes a suspect,
// and the next attempt has a larger extent.
func (e *engine) excise(ctx context.Context, x extent) error {
	defer e.lockAll()()
	e.metaMu.RLock() // An excision can start a new log, whose checkpoint must not wait for it.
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
	return e.dropSummaries(x.Closed) // Until this is durable, they stay closed and are excised again.
}

func (e *engine) exciseSpans(ctx context.Context, x extent) (failed error) {
	for _, span := range e.spans(x) {
		if err := e.db.Excise(ctx, span); err != nil {
			failed = e.mapError("remove the damaged keys", err)
		}
	}
	return failed
}

// unindex deletes the keys of closed partitions from the expiry index. Earlier releases would take them for corruption
// after a rollback. It needs no lock, because nobody writes to these partitions yet.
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
