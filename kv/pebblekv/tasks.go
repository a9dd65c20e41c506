package pebblekv

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

// storeTasks reports on a store's background tasks.
type storeTasks struct{ *Store }

// TaskFailures implements [task.Source]. While its files are missing, the store reports only that cause.
func (s storeTasks) TaskFailures() []task.Failure {
	if s.missingPath() != "" {
		return nil
	}
	return s.cfg.tasks.TaskFailures()
}

// withEngine is [Store.useBesideClaims] for a background task that looks after the files. It returns nil while the store is
// being reopened, because the reopening task reports its own failures.
func (s *Store) withEngine(ctx context.Context, do func(*engine) error) (err error) {
	_ = s.useBesideClaims(ctx, func(e *engine) error {
		err = do(e)
		return nil
	})
	return err
}

// unlessFull returns nil for a full disk, which is reported with its own remedy, and any other error unchanged.
func unlessFull(err error) error {
	if isDiskFull(err) {
		return nil
	}
	return err
}

// unexplained returns nil for a full disk or a damaged table, which are reported separately, and any other
// error unchanged.
func unexplained(err error) error {
	explained := pebble.IsCorruptionError(err) || errors.Is(err, damage.ErrPartition)
	if read, ok := errors.AsType[*integrity.ReadError](err); ok {
		explained = integrity.IsDamage(read)
	}
	if explained {
		return nil
	}
	return unlessFull(err)
}

// quietPeriod is the time without failures after which a task counts as recovered. It is longer than the 30 s
// for which Pebble avoids the tables of a failed compaction.
const quietPeriod = 45 * time.Second

// recurring reports the failures of work that the store cannot retry on demand, such as Pebble's compactions.
// The work counts as recovered after quietPeriod without a failure. It is safe for concurrent use.
type recurring struct {
	task *task.Task

	mu       sync.Mutex // guards what follows
	failures int
	quiet    *time.Timer // It is nil before the first failure.
}

// note records an error unless it is nil, and returns how many failures have preceded it.
func (r *recurring) note(err error) (earlier int) {
	if err == nil {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.task.Report(err)
	if r.quiet == nil {
		r.quiet = time.AfterFunc(quietPeriod, r.clear)
	} else {
		r.quiet.Reset(quietPeriod)
	}
	r.failures++
	return r.failures - 1
}

func (r *recurring) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures = 0
	r.task.Report(nil)
}

// pathSet is a set of files that a background task still has to process. It is safe for concurrent use.
type pathSet struct {
	added chan struct{} // signaled when a new path is added

	mu    sync.Mutex // guards paths
	paths map[string]struct{}
}

func newPathSet() *pathSet {
	return &pathSet{added: make(chan struct{}, 1), paths: map[string]struct{}{}}
}

func (s *pathSet) add(path string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.paths[path]; !known {
		s.paths[path] = struct{}{}
		sleep.Wake(s.added)
	}
}

func (s *pathSet) remove(path string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.paths, path)
}

func (s *pathSet) list() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.paths))
}
