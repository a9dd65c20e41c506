// Package datafile describes a node's file of initial data: whether it has one, and what became of it. The server
// announces the file, the node loads it, and the status reports the outcome.
package datafile

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
)

var (
	// ErrLate is the error for a new node whose file the cluster will never load.
	ErrLate = errors.New("the cluster already has its initial data, and has never loaded this file")
	// ErrIncomplete is the error for a load that has left out keys which a client may have deleted.
	ErrIncomplete = errors.New("clients may have deleted them before a flush, purge or eviction")
)

// Refusal is an error that another attempt with the same file would repeat.
type Refusal struct{ Reason error }

func (r Refusal) Error() string { return r.Reason.Error() }
func (r Refusal) Unwrap() error { return r.Reason }

// Outcome is what became of a file. The values are stored, and sent between nodes.
type Outcome string

// The outcomes. All but Pending are final for a file's content.
const (
	Pending Outcome = ""
	Loaded  Outcome = "loaded"
	// Skipped means that the cluster had finished loading other content.
	Skipped Outcome = "skipped"
	// Empty means that the file has no records. It does not count as the cluster's initial data.
	Empty Outcome = "empty"
)

// These outcomes occur only in the data of releases that kept serving after a partial load.
const (
	// Invalid means that only the valid lines were loaded.
	Invalid Outcome = "invalid"
	// Doubtful means that some keys were left out, because a client may have deleted them.
	Doubtful Outcome = "doubtful"
)

// Report describes a file that needs an operator's attention.
type Report struct {
	// Path is quoted for a shell. It is "" for a pipe, and for the data of an embedded node.
	Path    string
	Outcome Outcome
}

// Offer is a node's announcement that it has a file.
type Offer struct {
	// ID identifies the content. It is "" until the node has read the file.
	ID string `json:"id,omitempty"`
}

// Tracker holds the state of a node's file. The zero value has no file. It is safe for concurrent use.
type Tracker struct {
	awaited atomic.Bool // Every request reads it.

	mu      sync.Mutex // guards what follows
	offer   *Offer
	report  Report
	failure error
}

// Announce records that the node has a file, which it has yet to read. path is as in [Report].
func (t *Tracker) Announce(path string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.offer = &Offer{}
	t.report = Report{Path: path}
	t.failure = nil
	t.awaited.Store(true)
}

// Identify records the ID of the file's content.
func (t *Tracker) Identify(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.offer = &Offer{ID: id}
}

// Conclude records a final outcome.
func (t *Tracker) Conclude(outcome Outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.report.Outcome = outcome
	t.awaited.Store(false)
}

// Fail records why the load has stopped. The file remains awaited.
func (t *Tracker) Fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failure = err
}

// Awaited reports whether a file was announced, and has no final outcome yet.
func (t *Tracker) Awaited() bool { return t.awaited.Load() }

// Failure returns the error of [Tracker.Fail], or nil.
func (t *Tracker) Failure() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.failure
}

// Offer returns nil if the node has no file. The result must not be modified.
func (t *Tracker) Offer() *Offer {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.offer
}

// Report returns nil unless the node serves without all of its file.
func (t *Tracker) Report() *Report {
	t.mu.Lock()
	defer t.mu.Unlock()
	if outcome := t.report.Outcome; outcome == Pending || outcome == Loaded || outcome == Empty {
		return nil
	}
	return new(t.report)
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

// WithPath returns a context for server.Server.LoadOnce that names the file. path is as in [Report].
func WithPath(ctx context.Context, path string) context.Context {
	return context.WithValue(ctx, pathKey{}, path)
}

// PathFrom returns the path of [WithPath], or "".
func PathFrom(ctx context.Context) string {
	path, _ := ctx.Value(pathKey{}).(string)
	return path
}
