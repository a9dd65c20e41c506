package keycount

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// turnPatience is how long a count waits for the previous one, which may be stalled.
const turnPatience = 50 * time.Millisecond

// sharedCounts lets concurrent callers share a count, as when many clients connect and send INFO. A caller gets only
// a count that has started after its call, so the result includes its writes. It is safe for concurrent use.
type sharedCounts struct {
	turn    chan struct{} // It has capacity 1.
	started atomic.Uint64 // It numbers the counts.
	latest  atomic.Pointer[numberedCount]
}

type numberedCount struct {
	number uint64
	sizes  []KeyCount
}

func (s *sharedCounts) get(ctx context.Context, count func(context.Context) ([]KeyCount, error)) ([]KeyCount, error) {
	arrival := s.started.Load()
	release := sleep.ForSlot(ctx, s.turn, turnPatience)
	defer release()
	if latest := s.latest.Load(); latest != nil && latest.number > arrival {
		return slices.Clone(latest.sizes), nil
	}
	number := s.started.Add(1)
	sizes, err := count(ctx)
	if err == nil {
		s.latest.Store(&numberedCount{number: number, sizes: slices.Clone(sizes)})
	}
	return sizes, err
}
