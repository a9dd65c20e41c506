package task

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// Grace is how long a task must keep failing before that needs an operator's attention.
const Grace = 10 * time.Second

// Quiet is how long a [Spec.PerItem] task must go without an error to count as recovered. It must retry sooner.
const Quiet = 20 * time.Second

// Failure is an unbroken series of failed attempts.
type Failure struct {
	Task        string
	Impact      Impact
	Since, Last time.Time // These are the ends of the first and the latest attempt.
	Err         error     // It is the error of the latest attempt.
}

// Persistent reports whether the failed attempts span at least [Grace]. A single failure is never persistent.
func (f Failure) Persistent() bool { return f.Last.Sub(f.Since) >= Grace }

// Source is implemented by a component that runs its own tasks, such as a store.
type Source interface {
	// TaskFailures returns the tasks whose latest attempt failed. It does not wait for I/O.
	TaskFailures() []Failure
}

// Set collects the failures of a group of tasks. The zero Set is ready, and is safe for concurrent use.
type Set struct {
	mu      sync.Mutex // guards failing
	failing []failingTask
}

type failingTask struct {
	task    *Task
	failure Failure
}

type setKey struct{}

// Context returns a context whose tasks belong to s. The set travels with the context that bounds the tasks'
// lives, so a component cannot be started without it.
func (s *Set) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, setKey{}, s)
}

// Collect returns ctx and its set, and adds a set if ctx has none. A server, its process and its node each call it,
// and so share the set of the outermost.
func Collect(ctx context.Context) (context.Context, *Set) {
	if set, ok := ctx.Value(setKey{}).(*Set); ok {
		return ctx, set
	}
	set := new(Set)
	return set.Context(ctx), set
}

// TaskFailures implements [Source]. The result is sorted by name. Of tasks that share a name, it has the one
// that has been failing longest.
func (s *Set) TaskFailures() []Failure {
	s.mu.Lock()
	defer s.mu.Unlock()
	var failures []Failure
	for _, f := range s.failing {
		if !f.task.isOver(f.failure) {
			failures = append(failures, f.failure)
		}
	}
	slices.SortStableFunc(failures, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.Task, b.Task), cmp.Compare(b.Last.Sub(b.Since), a.Last.Sub(a.Since)))
	})
	return slices.CompactFunc(failures, func(a, b Failure) bool { return a.Task == b.Task })
}

func (s *Set) put(t *Task, failure Failure) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(t)
	s.failing = append(s.failing, failingTask{t, failure})
}

func (s *Set) remove(t *Task) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(t)
}

// drop forgets t and the failures that are over. The caller holds mu.
func (s *Set) drop(t *Task) {
	s.failing = slices.DeleteFunc(s.failing, func(f failingTask) bool { return f.task == t || f.task.isOver(f.failure) })
}
