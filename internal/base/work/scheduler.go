package work

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"
)

// firstLevel is how long a task runs before it drops to the next level. Each lasts eight times as long.
const firstLevel = 16 * time.Millisecond

// scheduler shares CPUs between tasks with a multilevel feedback queue, and leaves one CPU to
// everything else. A short task overtakes long ones, and tasks of a level finish in order.
type scheduler struct {
	mu      sync.Mutex // guards what follows, and the turns
	free    int
	waiting []*turn
	watched map[*turn]chan struct{} // for Interrupt
}

// turn is a task's place in the scheduler.
type turn struct {
	began   time.Time
	ran     time.Duration // before since
	since   time.Time     // zero unless it has a CPU
	urgent  bool
	granted chan struct{}
}

func newScheduler() scheduler {
	const maxCPUs = 8 // each running task also has a fetch in progress that no lease covers
	return scheduler{free: min(max(1, runtime.GOMAXPROCS(0)-1), maxCPUs), watched: map[*turn]chan struct{}{}}
}

func (t *turn) level() (level int) {
	if t.urgent {
		return -1
	}
	ran := t.ran
	if !t.since.IsZero() {
		ran += time.Since(t.since)
	}
	for limit := firstLevel; ran > limit; limit *= 8 {
		level++
	}
	return level
}

func compareTurns(a, b *turn) int {
	if d := a.level() - b.level(); d != 0 {
		return d
	}
	return a.began.Compare(b.began)
}

// enter waits for a CPU. The caller must call leave, even after an error.
func (s *scheduler) enter(ctx context.Context, t *turn) error {
	s.mu.Lock()
	t.granted, s.waiting = make(chan struct{}), append(s.waiting, t)
	s.grant()
	s.mu.Unlock()
	select {
	case <-t.granted:
		return nil
	case <-ctx.Done():
		return ErrDeadline
	}
}

func (s *scheduler) leave(t *turn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(t)
	if !t.since.IsZero() {
		t.ran, t.since, s.free = t.ran+time.Since(t.since), time.Time{}, s.free+1
		s.grant()
	}
}

func (s *scheduler) remove(t *turn) {
	s.waiting = slices.DeleteFunc(s.waiting, func(other *turn) bool { return other == t })
}

func (s *scheduler) grant() {
	for ; s.free > 0 && len(s.waiting) > 0; s.free-- {
		next := slices.MinFunc(s.waiting, compareTurns)
		s.remove(next)
		next.since = time.Now()
		close(next.granted)
	}
}

// outranked reports whether a running task should give its CPU to another.
func (s *scheduler) outranked(t *turn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.waiting, func(other *turn) bool { return compareTurns(other, t) < 0 })
}

func (s *scheduler) setUrgent(t *turn, urgent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.urgent = urgent
}

func (s *scheduler) interruptible(t *turn) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watched[t] == nil {
		s.watched[t] = make(chan struct{})
	}
	return s.watched[t]
}

func (s *scheduler) forget(t *turn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.watched, t)
}

// Interrupt closes the channels of [Task.Interrupted], and reports whether there were any.
func (p *Pool) Interrupt() bool {
	s := &p.cpu
	s.mu.Lock()
	defer s.mu.Unlock()
	found := len(s.watched) > 0
	for _, interrupted := range s.watched {
		close(interrupted)
	}
	clear(s.watched)
	return found
}
