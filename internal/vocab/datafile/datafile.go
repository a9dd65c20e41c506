// Package datafile describes a node's file of initial data: whether it has one, and what became of it. The server
// announces the file, the node loads it, and the status reports the outcome.
package datafile

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
)

// ErrLate is the error for a new node whose file the cluster will never load.
var ErrLate = errors.New("only the nodes that create a cluster load a file, and this cluster has never loaded this one")

// Refusal is an error that another attempt with the same file would repeat.
type Refusal struct{ Reason error }

func (r Refusal) Error() string { return r.Reason.Error() }
func (r Refusal) Unwrap() error { return r.Reason }

// Tracker holds the state of a node's file. The zero value has no file. It is safe for concurrent use.
type Tracker struct {
	awaited atomic.Bool // Every request reads it.

	mu        sync.Mutex // guards what follows
	path      string
	isMissing bool
	failure   error
}

// Announce records that the node has a file. path is quoted for a shell. It is "" for a pipe, and for the data of an
// embedded node.
func (t *Tracker) Announce(path string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.path = path
	t.isMissing = false
	t.failure = nil
	t.awaited.Store(true)
}

// Conclude records that the node is done with its file. isMissing says that the cluster may lack some of its records.
func (t *Tracker) Conclude(isMissing bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isMissing = isMissing
	t.awaited.Store(false)
}

// Fail records why the load has stopped. The file remains awaited.
func (t *Tracker) Fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failure = err
}

// Awaited reports whether a file was announced, and has not been concluded.
func (t *Tracker) Awaited() bool { return t.awaited.Load() }

// Failure returns the error of [Tracker.Fail], or nil.
func (t *Tracker) Failure() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.failure
}

// Missing returns the arguments of [Tracker.Announce] and [Tracker.Conclude].
func (t *Tracker) Missing() (path string, isMissing bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.path, t.isMissing
}

// The tracker and the path travel in contexts, because fields of node.Config and server.Seed would be a permanent part
// of the API.
type (
	trackerKey struct{}
	pathKey    struct{}
)

// WithTracker returns a context for node.New, with which the node uses t.
func WithTracker(ctx context.Context, t *Tracker) context.Context {
	return context.WithValue(ctx, trackerKey{}, t)
}

// TrackerFrom returns the tracker of [WithTracker], or a new one.
func TrackerFrom(ctx context.Context) *Tracker {
	if t, ok := ctx.Value(trackerKey{}).(*Tracker); ok {
		return t
	}
	return new(Tracker)
}

// WithPath returns a context for server.Server.LoadOnce that names the file. path is as in [Tracker.Announce].
func WithPath(ctx context.Context, path string) context.Context {
	return context.WithValue(ctx, pathKey{}, path)
}

// PathFrom returns the path of [WithPath], or "".
func PathFrom(ctx context.Context) string {
	path, _ := ctx.Value(pathKey{}).(string)
	return path
}
