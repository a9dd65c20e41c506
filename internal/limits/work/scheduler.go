package work

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	// firstLevel is how long a task runs before it drops to the next level. Each lasts eight times as long.
	firstLevel = 16 * time.Millisecond
	// backlogAge is the age of a waiting task from which the scheduler counts as overloaded.
	backlogAge = 2 * time.Second
	// timeSlice is how long a promoted task runs at a time, and so how long it can delay a short one.
	timeSlice = firstLevel / 2
	// compareEvery is how long a running task may overlook one that outranks it.
	compareEvery = time.Millisecond / 2
)

// scheduler shares CPUs between tasks with a multilevel feedback queue, and leaves one CPU to
// everything else. A short task overtakes long ones, and tasks of a level finish in order.
//
// Under overload, short tasks would starve the long ones, and those would advance evenly until all miss their
// deadlines. So the scheduler then promotes one long task at a time, which goes first in every other time slice.
type scheduler struct {
	mu      sync.Mutex // guards what follows, and the turns
	free    int
	waiting []*turn
	watched map[*turn]chan struct{} // for Interrupt
}

// turn is a task's place in the scheduler.
type turn struct {
	began            time.Time
	ran              time.Duration // before since
	since            time.Time     // zero unless it has a CPU
	urgent, promoted bool
	granted          chan struct{}

	// Of the task's goroutine:
	queued   time.Duration
	compared time.Time
}

func newScheduler() scheduler {
	const maxCPUs = 8 // each running task also has a fetch in progress that no lease covers
	return scheduler{free: min(max(1, runtime.GOMAXPROCS(0)-1), maxCPUs), watched: map[*turn]chan struct{}{}}
}

// rank orders the turns that compete for a CPU. The lowest goes first.
type rank int

const (
	rankUrgent rank = iota
	rankShortRunning
	rankPromoted
	rankShortWaiting
	rankSecondLevel // the other levels follow
)

// promotes reports whether a time is in a slice for promoted tasks.
func promotes(now time.Time) bool { return now.UnixNano()/int64(timeSlice)%2 == 0 }

func (t *turn) rank(now time.Time) rank {
	ran := t.ran
	if !t.since.IsZero() {
		ran += now.Sub(t.since)
	}
	switch {
	case t.urgent:
		return rankUrgent
	case ran <= firstLevel && t.since.IsZero():
		return rankShortWaiting
	case ran <= firstLevel:
		return rankShortRunning
	case t.promoted && promotes(now):
		return rankPromoted
	}
	r := rankSecondLevel
	for limit := 8 * firstLevel; ran > limit; limit *= 8 {
		r++
	}
	return r
}

func compareTurns(a, b *turn, now time.Time) int {
	return cmp.Or(cmp.Compare(a.rank(now), b.rank(now)), compareAges(a, b))
}

// compareAges puts the older turn first.
func compareAges(a, b *turn) int { return a.began.Compare(b.began) }

// expired returns the error for a task whose context has ended.
func (t *turn) expired() error {
	if 2*t.queued > time.Since(t.began) {
		return ErrNoCPU
	}
	return ErrDeadline
}

// enter waits for a CPU. The caller must call leave, even after an error.
func (s *scheduler) enter(ctx context.Context, t *turn) error {
	began := time.Now()
	s.mu.Lock()
	t.granted = make(chan struct{})
	s.waiting = append(s.waiting, t)
	s.grant()
	s.mu.Unlock()
	select {
	case <-t.granted:
		t.queued += time.Since(began)
		return nil
	case <-ctx.Done():
		t.queued += time.Since(began)
		return t.expired()
	}
}

func (s *scheduler) leave(t *turn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(t)
	if !t.since.IsZero() {
		t.ran += time.Since(t.since)
		t.since = time.Time{}
		s.free++
		s.grant()
	}
}

// stall records that a task has not run for a part of the time in which it had a CPU.
func (s *scheduler) stall(t *turn, stalled time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.ran -= stalled
	t.queued += stalled
}

func (s *scheduler) remove(t *turn) {
	s.waiting = slices.DeleteFunc(s.waiting, func(other *turn) bool { return other == t })
}

func (s *scheduler) grant() {
	for ; s.free > 0 && len(s.waiting) > 0; s.free-- {
		now := time.Now()
		next := slices.MinFunc(s.waiting, func(a, b *turn) int { return compareTurns(a, b, now) })
		if next.rank(now) > rankPromoted && promotes(now) {
			next = cmp.Or(s.promote(now), next)
		}
		s.remove(next)
		next.since = now
		close(next.granted)
	}
}

// promote returns nil unless the scheduler is overloaded. It chooses the newest long task, which has the most time left.
func (s *scheduler) promote(now time.Time) (newest *turn) {
	if now.Sub(slices.MinFunc(s.waiting, compareAges).began) <= backlogAge {
		return nil
	}
	for _, t := range s.waiting {
		if t.ran > firstLevel && (newest == nil || t.began.After(newest.began)) {
			newest = t
		}
	}
	if newest != nil {
		newest.promoted = true
	}
	return newest
}

// outranked reports whether a running task should give its CPU to another. That looks at all waiting tasks,
// so it is false for compareEvery after each comparison.
func (s *scheduler) outranked(t *turn) bool {
	if time.Since(t.compared) < compareEvery {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	t.compared = now
	return slices.ContainsFunc(s.waiting, func(other *turn) bool { return compareTurns(other, t, now) < 0 })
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
