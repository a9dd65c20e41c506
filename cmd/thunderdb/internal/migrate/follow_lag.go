package migrate

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// masterSilence is how long a master may leave a query unanswered before the lag counts as unknown.
const masterSilence = 5 * time.Second

// masterHead is what a shard knows about the end of its master's stream. The received stream alone cannot show
// the lag, because a stalled connection or replica looks like an idle one.
type masterHead struct {
	offset   int64     // The master had reached this offset,
	since    time.Time // at this time. Both are kept until the offset is received.
	answered time.Time
	err      error
}

// watchMaster keeps s.head up to date until ctx is done.
func (s *shard) watchMaster(ctx context.Context) error {
	var head masterHead
	for {
		master, err := s.source.Master(ctx, s.master())
		head.err = err
		head.answered = time.Now()
		f := s.latest.Load()
		awaited := f != nil && f.end().Offset < head.offset && head.offset <= master.Head.Offset
		if !awaited {
			head.offset = master.Head.Offset
			head.since = head.answered
		}
		s.head.Store(new(head))
		if !sleep.For(ctx, topologyInterval) {
			return context.Cause(ctx)
		}
	}
}

// lag returns how far a received offset is behind the master, or the reason why that is unknown. h may be nil.
func (h *masterHead) lag(received int64, now time.Time) (bytes int64, delay time.Duration, unknown error) {
	switch {
	case h != nil && h.err != nil:
		return 0, 0, h.err
	case h == nil || now.Sub(h.answered) > masterSilence:
		return 0, 0, errors.New("the master has not answered")
	case received >= h.offset:
		return 0, 0, nil
	}
	return h.offset - received, now.Sub(h.since), nil
}
