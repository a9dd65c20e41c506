// Package datafile describes a node's file of initial data: whether it has one, and what became of it. The server
// announces the file, the node loads it, and the status reports the outcome.
package datafile

import (
	"context"
	"errors"
	"sync"
)

// ErrInvalidLines is returned by the Read of a node.Seed that has passed on all valid records, but has found others.
var ErrInvalidLines = errors.New("the file has invalid lines")

// Outcome is what became of a file. The values are stored, and sent between nodes.
type Outcome string

// The outcomes that are final for a file's content.
const (
	Loaded Outcome = "loaded"
	// Skipped means that the cluster had finished loading other content.
	Skipped Outcome = "skipped"
	// Invalid means that only the valid lines were loaded.
	Invalid Outcome = "invalid"
	// Doubtful means that some keys were left out, because a client may have deleted them.
	Doubtful Outcome = "doubtful"
	// Empty means that the file has no records. It does not count as the cluster's initial data.
	Empty Outcome = "empty"
)

// The other outcomes.
const (
	Pending Outcome = ""
	// Postponed means that the load waits for nodes of an earlier release to be upgraded.
	Postponed Outcome = "postponed"
	// Failed means that the load has stopped, and that another one can continue it.
	Failed Outcome = "failed"
)

// Report describes a file that needs an operator's attention.
type Report struct {
	// Path is quoted for a shell. It is "" for a pipe, and for the data of an embedded node.
	Path    string
	Outcome Outcome
	Error   string // the reason for Failed
}

// Offer is a node's announcement that it has a file.
type Offer struct {
	// ID identifies the content. It is "" until the node has read the file.
	ID string `json:"id,omitempty"`
}

// Tracker holds the state of a node's file. The zero value has no file. It is safe for concurrent use.
type Tracker struct {
	mu     sync.Mutex // guards what follows
	offer  *Offer
	report Report
}

// Announce records that the node has a file, which it has yet to read. path is as in [Report].
func (t *Tracker) Announce(path string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.offer = &Offer{}
	t.report = Report{Path: path}
}

// Identify records the ID of the file's content.
func (t *Tracker) Identify(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.offer = &Offer{ID: id}
}

// Set records an outcome other than Failed.
func (t *Tracker) Set(outcome Outcome) { t.set(outcome, "") }

// Fail records the outcome Failed.
func (t *Tracker) Fail(err error) { t.set(Failed, err.Error()) }

func (t *Tracker) set(outcome Outcome, reason string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.report.Outcome = outcome
	t.report.Error = reason
}

// Offer returns nil if the node has no file. The result must not be modified.
func (t *Tracker) Offer() *Offer {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.offer
}

// Report returns nil unless the file needs attention.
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
