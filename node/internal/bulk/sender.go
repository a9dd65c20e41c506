package bulk

import (
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
)

// sender stores the batches of one queue, one after the other.
type sender struct {
	load *Load
	// quietAt is when no abandoned attempt at a successful record can take effect any more.
	quietAt time.Time
}

// store writes a batch, and counts the outcomes. A load that is winding down drops the batch.
func (s *sender) store(b *batch) {
	l := s.load
	if l.wanted.Err() != nil {
		return
	}
	b.results = append(b.results[:0], make([]kv.Result, len(b.ops))...)
	first := l.write(b.ops, b.results)
	r := newResend(l, b, first)
	r.run()
	for _, record := range r.all {
		if succeeded(b.results[record.index].Err) {
			s.quietAt = later(s.quietAt, record.quietAt)
		}
	}

	var stored, existing int64
	for i := range b.results {
		switch result := &b.results[i]; {
		case result.Err == nil:
			stored++
		case errors.Is(result.Err, kv.ErrPrecondition):
			existing++
		default:
			l.fail(Failure{Line: b.lines[i], Err: result.Err, Answered: result.Receipt.Answered, Until: r.deadline})
		}
	}
	l.stored.Add(stored)
	l.existing.Add(existing)
}

// awaitAbandoned waits until quietAt. A coordinator that was only paused could otherwise recreate a key that a client
// deletes after the load.
func (s *sender) awaitAbandoned() {
	if wait := time.Until(s.quietAt); wait > 0 {
		sleep.For(s.load.ctx, wait)
	}
}

// succeeded reports whether a record was stored, or skipped because its key exists.
func succeeded(err error) bool { return err == nil || errors.Is(err, kv.ErrPrecondition) }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
