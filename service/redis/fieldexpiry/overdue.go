package fieldexpiry

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
)

// A client that caches a hash normally learns of a field's expiry from the write that removes the field. That
// write can be seconds late, or impossible: the coordinator may be down, or the stores full. So each replica
// also reports the hashes that still have an expired field, independently of any write.

// In milliseconds:
const (
	overdueAfter = 500  // the time that the removal normally has
	overdueEvery = 1000 // a report is repeated, because more fields may expire
)

// reportOverdue calls Overdue until ctx ends.
func (s *Sweeper) reportOverdue(ctx context.Context) {
	for range sleep.Ticks(ctx, tick) {
		now := s.local.Now()
		for _, due := range s.overdue.TakeKeys(now) {
			if next := s.checkOverdue(ctx, due.Key, now); next != 0 {
				s.overdue.Add(due.Key, timer{At: next}, now)
			}
		}
	}
}

// checkOverdue reports a key if it is overdue, and returns when to check it again, or 0.
func (s *Sweeper) checkOverdue(ctx context.Context, key []byte, now int64) (next int64) {
	e, err := s.local.Peek(ctx, key)
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		return now + overdueEvery
	}
	due := dueTime(&e)
	switch {
	case err != nil, due == 0, !e.Live(now):
		return 0
	case now < due+overdueAfter:
		return due + overdueAfter
	}
	s.Overdue(key)
	return now + overdueEvery
}
