package txn

import (
	"sync"
	"time"
)

// stopwatch measures the time in which at least one activity is in progress. It is safe for concurrent use.
type stopwatch struct {
	mu     sync.Mutex // guards what follows
	active int
	since  time.Time     // when active last rose from 0
	past   time.Duration // the periods that have ended
}

func (s *stopwatch) start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.active == 0 {
		s.since = time.Now()
	}
	s.active++
}

func (s *stopwatch) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active--
	if s.active == 0 {
		s.past += time.Since(s.since)
	}
}

// elapsed includes the period in progress, so that a stalled activity shows before it ends.
func (s *stopwatch) elapsed() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.active == 0 {
		return s.past
	}
	return s.past + time.Since(s.since)
}
