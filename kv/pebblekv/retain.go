package pebblekv

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// A database that was set aside is retained while other nodes rebuild the store, because they may fail before they
// have finished. It is deleted earlier only if the rebuild needs its space.

// rebuildMargin is the least space that must remain after the rebuild, for logs and compactions.
const rebuildMargin = 64 << 20

func (in *incident) retained() bool { return in.RebuiltBy != "" }

// BeginRebuild implements [damage.LossControl].
func (c control) BeginRebuild(cluster string) error {
	err := c.incidents.update(func(h *history) {
		for _, in := range h.wholeIncidents() {
			if in.Salvaged {
				c.cfg.end(in)
				continue
			}
			in.Repaired = time.Now()
			in.RebuiltBy = cluster
			in.KeptBytes = c.cfg.keptTableBytes(in)
		}
	})
	if isDiskFull(err) {
		return c.ReleaseSetAside(true)
	}
	if err != nil {
		return err
	}
	return c.makeRoomForRebuild(context.Background())
}

// RetainEntries implements [damage.LossControl]. It records the incident before it links the files, so that a
// crash leaves no untracked files.
func (c control) RetainEntries(ctx context.Context, cluster string) error {
	return c.use(ctx, func(e *engine) error {
		if err := e.writable(); err != nil {
			return err
		}
		if err := e.flushMemTables(ctx); err != nil {
			return e.mapError("flush", err)
		}
		size := e.tableBytes()
		if !c.hasRoomToGrow(0, size) {
			return fmt.Errorf("%w: there is no room for a second copy", kv.ErrFull)
		}
		now := time.Now()
		in := incident{Stage: stageQuarantined, RebuiltBy: cluster, KeptBytes: size, Rollback: now.UTC().Format("rollback-20060102T150405")}
		in.Incident = damage.Incident{File: e.dir, Cause: "it was rolled back", Found: now, Repaired: now, Whole: true, Kept: e.keptDirOf(&in)}
		if err := c.incidents.update(func(h *history) { h.Incidents = append(h.Incidents, in) }); err != nil {
			return err
		}
		dir := e.fs.PathJoin(in.Kept, databaseName)
		if err := e.makeKeptDir(dir); err != nil {
			return err
		}
		_, err := e.linkTables(ctx, dir, e.spans(extent{Metadata: true, Closed: e.allPartitions()}))
		return errors.Join(err, e.syncDir(dir), e.syncDir(in.Kept))
	})
}

// Rebuilding implements [damage.LossControl].
func (c control) Rebuilding() bool { return len(c.incidents.load().where((*incident).retained)) > 0 }

// EndRebuild implements [damage.LossControl].
func (c control) EndRebuild(cluster string) error {
	if err := c.syncEntries(); err != nil {
		return err
	}
	return c.incidents.update(func(h *history) {
		for _, in := range h.where((*incident).retained) {
			in.Salvaged = in.RebuiltBy != cluster
			c.cfg.dispose(in)
		}
	})
}

// keepRoomForRebuild periodically deletes the retained files if the rebuild needs their space, until ctx is done.
func (s *Store) keepRoomForRebuild(ctx context.Context) {
	spec := task.Spec{Name: "release of quarantined files", Warning: "cannot free the space of the files that were set aside; will retry"}
	task.New(ctx, s.cfg.log, spec).Run(task.Schedule{Every: pollAge}, s.makeRoomForRebuild)
}

// makeRoomForRebuild deletes the retained old database, unless the disk has space for the new one to grow to
// the same size.
func (s *Store) makeRoomForRebuild(ctx context.Context) error {
	retained := s.incidents.load().where((*incident).retained)
	if len(retained) == 0 {
		return nil
	}
	return s.withEngine(ctx, func(e *engine) error {
		var former int64
		for _, in := range retained {
			former = max(former, in.KeptBytes)
		}
		if s.hasRoomToGrow(e.tableBytes(), former) && !e.readOnly {
			return nil
		}
		err := s.incidents.update(func(h *history) {
			for _, in := range h.where((*incident).retained) {
				s.cfg.dispose(in)
			}
		})
		if err == nil {
			s.cfg.log.Warn("released the files that were set aside, because the rebuild needs their space", "bytes", former)
		}
		return err
	})
}

// hasRoomToGrow reports whether the tables can grow from one size to another, with a margin.
func (s *Store) hasRoomToGrow(from, to int64) bool {
	to = max(from, to)
	free, total := s.Room()
	return total == 0 || free >= to-from+max(rebuildMargin, to/4)
}

// keptTableBytes estimates the size of a database that was set aside. It omits the files that cannot be measured.
func (c *config) keptTableBytes(in *incident) (size int64) {
	dir := c.fs.PathJoin(c.keptDirOf(in), databaseName)
	names, _ := c.fs.List(dir)
	for _, name := range names {
		if info, err := c.fs.Stat(c.fs.PathJoin(dir, name)); err == nil && isTable(name) {
			size += info.Size()
		}
	}
	return size
}
