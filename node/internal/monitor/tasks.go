package monitor

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/taskreport"
	"github.com/thunderdb/thunderdb/ring"
)

// taskState is the input for the report of failing tasks.
type taskState struct {
	mu        sync.Mutex // guards what follows
	sources   []task.Source
	disrupted time.Time // See taskreport.New.
}

// CollectTasks returns a context whose tasks appear in this node's report, along with those of its store.
func (m *Monitor) CollectTasks(ctx context.Context) context.Context {
	ctx, set := task.Collect(ctx)
	m.tasks.mu.Lock()
	defer m.tasks.mu.Unlock()
	m.tasks.sources = []task.Source{set}
	if store := derived.AbilitiesOf(m.Store).Tasks; store != nil {
		m.tasks.sources = append(m.tasks.sources, store)
	}
	return ctx
}

func (m *Monitor) failingTasks() *taskreport.Report {
	m.tasks.mu.Lock()
	defer m.tasks.mu.Unlock()
	var failures []task.Failure
	for _, source := range m.tasks.sources {
		failures = append(failures, source.TaskFailures()...)
	}
	return taskreport.New(failures, m.tasks.disrupted, time.Now())
}

func (m *Monitor) sampleDisruption() {
	if !m.disrupted() {
		return
	}
	m.tasks.mu.Lock()
	defer m.tasks.mu.Unlock()
	m.tasks.disrupted = time.Now()
}

// disrupted reports whether this node sees a fault that makes tasks fail, and that the status reports anyway.
func (m *Monitor) disrupted() bool {
	if m.Self.Idle() != nil || m.Stall.Stalled() != nil || m.Clock.Skew() != nil || m.Clock.Full() != nil {
		return true
	}
	isDown := func(other ring.Member) bool { return !m.Self.Up(&other) }
	return slices.ContainsFunc(member.Active(m.Self.Keeper.State()), isDown)
}
