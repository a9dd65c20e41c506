// Package task runs background work, retries it with backoff, and records its failures for the status report.
//
// The owner of a group of tasks, such as a node or a store, runs them under the context of a [Set].
// Most tasks are a step function that [Task.Run] repeats. A task with a loop of its own passes the outcome of each
// attempt to [Task.Report].
//
// [WatchFile] notices when a file's contents change.
package task

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
)

// Spec describes a task.
type Spec struct {
	// Name is a noun phrase for operators, such as "tombstone collection". Write it as a string literal, so that
	// the test of all tasks finds it.
	Name string
	// Warning is logged with the error when the task starts to fail, at most once a minute. If it is empty,
	// nothing is logged.
	Warning string
	Impact  Impact
	// PerItem is for a task that works on many items and retries each on its own, so that the success of one says
	// nothing about the others. Its failure ends when none has been reported for [Quiet].
	PerItem bool
}

// Impact says what a persistent failure means for the status of the cluster.
type Impact int

const (
	// Degrades is the default. The node may not be a sound replica, so no other node should be stopped.
	Degrades Impact = iota
	// Warns is for tasks on which replication does not depend. The state stays OK.
	Warns
	// HasOwnRule is for tasks whose errors another health rule reports, with more specific advice.
	HasOwnRule
)

// ErrSkipped is the outcome of a step that paces itself and has made no attempt. It leaves the record as it is.
var ErrSkipped = errors.New("no attempt is due")

// Task records the outcomes of one background job. It is safe for concurrent use.
type Task struct {
	spec   Spec
	life   context.Context
	set    *Set // It is nil if nobody collects the failures.
	logger hclog.Logger

	mu       sync.Mutex // guards what follows
	failure  Failure    // It is zero unless the last attempt failed.
	warned   bool       // The current failure has been logged.
	throttle logthrottle.Throttle
}

// New returns a task that belongs to the [Set] of ctx, if there is one. When ctx is done, the task ends and its
// failure is forgotten. The logger may be nil if spec has no Warning.
func New(ctx context.Context, logger hclog.Logger, spec Spec) *Task {
	set, _ := ctx.Value(setKey{}).(*Set)
	return &Task{spec: spec, life: ctx, set: set, logger: logger}
}

// Report records the outcome of an attempt. A failure stands until nil is reported, so the caller must retry, or
// report nil once the work is no longer needed. Report does nothing if t is nil or has ended.
func (t *Task) Report(err error) {
	if t == nil || t.life.Err() != nil {
		return
	}
	itemSucceeded := err == nil && t.spec.PerItem
	if errors.Is(err, ErrSkipped) || itemSucceeded {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case err != nil:
		t.noteFailure(err)
	case t.failure.Err != nil:
		t.noteRecovery()
	}
}

func (t *Task) noteFailure(err error) {
	now := time.Now()
	if t.failure.Err == nil || t.isOver(t.failure) {
		t.warned = false
		t.failure = Failure{Task: t.spec.Name, Impact: t.spec.Impact, Since: now}
	}
	t.failure.Err = err
	t.failure.Last = now
	t.set.put(t, t.failure)
	if t.spec.Warning != "" && !t.warned && t.throttle.Allow("") {
		t.logger.Warn(t.spec.Warning, "error", err)
		t.warned = true
	}
}

// isOver reports whether a failure of t has ended without a success.
func (t *Task) isOver(f Failure) bool {
	if t.life.Err() != nil {
		return true
	}
	return t.spec.PerItem && time.Since(f.Last) > Quiet
}

func (t *Task) noteRecovery() {
	t.failure = Failure{}
	t.set.remove(t)
	if t.warned {
		t.logger.Info("resolved: " + t.spec.Warning)
		t.warned = false
	}
}
