package progress

import (
	"context"
	"sync"
	"time"
)

// Tracker follows a job that reports its steps through a context. The zero value is ready, and is safe for
// concurrent use.
type Tracker struct {
	mu          sync.Mutex // guards what follows
	name        string
	done, total int64
	estimator   Estimator
}

// Step is the state of a job's current step. Its Name is empty if there is none.
type Step struct {
	Name string
	Estimate
}

// String returns a text such as "exporting: 40%, about 3 minutes left", or "" if there is no step.
func (s Step) String() string {
	if s.Name == "" {
		return ""
	}
	return s.Name + ": " + s.Estimate.String()
}

type trackerKey struct{}

// Attach returns the context for the job.
func (t *Tracker) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, trackerKey{}, t)
}

// Of returns the Tracker of a context, or a new one that nobody reads.
func Of(ctx context.Context) *Tracker {
	if t, ok := ctx.Value(trackerKey{}).(*Tracker); ok {
		return t
	}
	return &Tracker{}
}

// Start begins a step, of which done units were finished earlier. If a step is in progress, the work counts toward
// that one instead.
func (t *Tracker) Start(name string, done, total int64) (finish func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.name != "" {
		return func() {}
	}
	t.name = name
	t.done = done
	t.total = total
	t.estimator = Estimator{}
	t.estimator.Observe(time.Now(), float64(done), float64(total))
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.name = ""
	}
}

// Add counts finished units.
func (t *Tracker) Add(units int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.done += units
}

// Reach raises the count of finished units.
func (t *Tracker) Reach(done int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.done = max(t.done, done)
}

// Current returns the step in progress.
func (t *Tracker) Current() Step {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.name == "" {
		return Step{}
	}
	return Step{Name: t.name, Estimate: t.estimator.Observe(time.Now(), float64(t.done), float64(t.total))}
}
