package pebblekv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

// Writes to an open file still succeed after it has been deleted, but are lost on restart. The store therefore
// checks that its directories, MANIFEST and write-ahead log are still at their paths. It does so periodically,
// and before it modifies a directory.
//
//  1. While one is missing, all writes fail. Reads continue from the open files, which may be the only copy.
//  2. No file is created, opened or deleted meanwhile, because its path may now belong to another store.
//  3. Writes resume if the same files return.
//  4. If only the log is missing, its writes are still in memory. The store flushes them, and resumes.

// placement is a file system wrapper that detects deleted, moved or replaced files. Each engine has one beneath
// its guard. It is safe for concurrent use.
type placement struct {
	vfs.FS
	dirs *directories

	missing    atomic.Pointer[missingError] // set while a directory or the MANIFEST is missing
	missingLog atomic.Pointer[missingError] // set from the loss of a log until its writes are flushed

	mu    sync.Mutex                     // guards files, and changes of missing
	files map[*anchor]integrity.FileKind // the logs and MANIFESTs that are being written
}

func newPlacement(fileSystem vfs.FS, dirs *directories) *placement {
	return &placement{FS: fileSystem, dirs: dirs, files: map[*anchor]integrity.FileKind{}}
}

// refusal returns a *missingError if writes must fail. It makes no system call.
func (p *placement) refusal() error {
	if missing := cmp.Or(p.missing.Load(), p.missingLog.Load()); missing != nil {
		return missing
	}
	return nil
}

// check verifies all paths, and records which are missing. It returns an error only if a path could not be checked.
func (p *placement) check() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	err := errors.Join(p.dirs.check(), p.checkFiles(integrity.Manifest))
	if missing, ok := errors.AsType[*missingError](err); ok {
		p.missing.Store(missing)
		return nil
	}
	if err != nil {
		return err
	}
	err = p.checkFiles(integrity.Log)
	if missing, ok := errors.AsType[*missingError](err); ok {
		p.missingLog.Store(missing)
		err = nil
	}
	p.missing.Store(nil)
	return err
}

// checkFiles checks the files of one kind. mu is held.
func (p *placement) checkFiles(wanted integrity.FileKind) (err error) {
	for a, kind := range p.files {
		if kind == wanted {
			err = errors.Join(err, a.check())
		}
	}
	return err
}

// present checks the paths now, and returns a *missingError if a directory or the MANIFEST is missing.
func (p *placement) present() error {
	_ = p.check() // The periodic check reports such errors.
	if missing := p.missing.Load(); missing != nil {
		return missing
	}
	return nil
}

// deleted reports whether the database can never be opened again.
func (p *placement) deleted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for a, kind := range p.files {
		if kind == integrity.Manifest && a.deleted() {
			return true
		}
	}
	return false
}

// change runs do, which modifies a directory, unless the store's files are missing (rule 2).
func (p *placement) change(do func() error) error {
	if err := p.present(); err != nil {
		return err
	}
	if err := do(); err != nil {
		return cmp.Or(p.present(), err)
	}
	return nil
}

// create calls open to create a file. If it is a log or a MANIFEST, its path is checked until it is closed.
func (p *placement) create(path string, open func() (vfs.File, error)) (vfs.File, error) {
	var f vfs.File
	err := p.change(func() (err error) {
		f, err = open()
		return err
	})
	name, anchored := integrity.ParseFileName(p.PathBase(path))
	if anchored && isMissing(err) && p.deleted() {
		// Fake success, because an error would fail the engine and stop all reads. This is safe, because no
		// further write is acknowledged.
		return &sink{name: name.String()}, nil
	}
	if err != nil || !anchored {
		return f, err
	}
	a := newAnchor(p.FS, path, f)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.files[a] = name.Kind
	return &anchoredFile{File: f, placement: p, anchor: a}, nil
}

func (p *placement) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return p.create(path, func() (vfs.File, error) { return p.FS.Create(path, category) })
}

// ReuseForWrite creates a new log if the obsolete one is missing or damaged.
func (p *placement) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return p.create(to, func() (vfs.File, error) {
		if _, err := p.Stat(from); integrity.IsDamage(err) {
			return p.FS.Create(to, category)
		}
		return p.FS.ReuseForWrite(from, to, category)
	})
}

func (p *placement) Rename(from, to string) error {
	return p.change(func() error { return p.FS.Rename(from, to) })
}

func (p *placement) Remove(path string) error {
	return p.change(func() error { return p.FS.Remove(path) })
}

// Open opens a file for reading, unless the store's directories are missing. It skips the checks of the log and
// the MANIFEST, so that it needs no lock.
func (p *placement) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := p.FS.Open(path, opts...)
	if missing := p.dirs.check(); isMissing(missing) {
		if err == nil {
			_ = f.Close() // It belongs to another store.
		}
		return nil, missing
	}
	return f, err
}

func (p *placement) Unwrap() vfs.FS { return p.FS }

// anchoredFile is a file whose path is checked until it is closed.
type anchoredFile struct {
	vfs.File
	placement *placement
	anchor    *anchor
}

func (f *anchoredFile) Close() error {
	f.placement.mu.Lock()
	delete(f.placement.files, f.anchor)
	f.placement.mu.Unlock()
	return f.File.Close()
}

// keepCheckingPlacement runs the periodic check until ctx ends.
func (s *Store) keepCheckingPlacement(ctx context.Context) {
	spec := task.Spec{Name: "store directory check", Warning: "cannot check that the files of the store are in place; will retry"}
	task.New(ctx, s.cfg.log, spec).Run(task.Schedule{Every: s.cfg.pace.placementCheck, NoBackoff: true}, s.checkPlacement)
}

func (s *Store) checkPlacement(ctx context.Context) error {
	return s.withEngine(ctx, func(e *engine) error {
		err := e.placement.check()
		if missing := e.placement.missing.Load(); missing != nil {
			if s.throttle.Allow("missing") {
				s.cfg.log.Error("the files of the store were deleted, moved or replaced; it rejects all writes: see thunderdb status before you stop this node",
					"path", missing.path)
			}
			return nil
		}
		if missing := e.placement.missingLog.Load(); missing != nil {
			return s.replaceLog(ctx, e, missing.path)
		}
		return err
	})
}

// replaceLog recovers from a deleted write-ahead log by flushing the memtables (rule 4), and records the
// incident.
func (s *Store) replaceLog(ctx context.Context, e *engine, path string) error {
	if err := e.flushMemTables(ctx); err != nil {
		return fmt.Errorf("save the writes of %s: %w", path, err)
	}
	s.cfg.log.Warn("the write-ahead log was deleted or replaced; its writes were saved from memory", "path", path)
	defer e.placement.missingLog.Store(nil)
	return s.incidents.update(func(h *history) {
		found := damage.Incident{File: path, Cause: "it was deleted or replaced while in use", Repaired: time.Now()}
		h.add(incident{Incident: found, Stage: stageEmptied})
	})
}

// missingPath returns the path whose absence makes the store reject writes, or "".
func (s *Store) missingPath() string {
	c := s.now.Load()
	missing, _ := errors.AsType[*missingError](c.err)
	if c.engine != nil {
		missing = c.engine.placement.missing.Load()
	}
	if missing == nil {
		return ""
	}
	return missing.path
}
