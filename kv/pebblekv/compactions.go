package pebblekv

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// compactionBackoff delays compactions after one has failed, because Pebble retries level 0 compactions
// immediately. It is safe for concurrent use.
type compactionBackoff struct {
	delays sleep.Backoff

	mu       sync.Mutex // guards what follows
	failures int
	until    time.Time
}

// ended updates the backoff after a compaction. It ignores a full disk, because the guard already delays those
// retries.
func (b *compactionBackoff) ended(info pebble.CompactionInfo) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case info.Err == nil:
		b.failures = 0
	case !isDiskFull(info.Err) && !errors.Is(info.Err, pebble.ErrCancelledCompaction):
		b.until = time.Now().Add(b.delays.Delay(b.failures))
		b.failures++
	}
}

// wait blocks until the backoff has elapsed or ctx is done.
func (b *compactionBackoff) wait(ctx context.Context) {
	b.mu.Lock()
	left := time.Until(b.until)
	b.mu.Unlock()
	if left > 0 {
		sleep.For(ctx, left)
	}
}

// listener returns the engine's handlers of Pebble's events. Pebble calls them under its lock, so they must not wait.
func (e *engine) listener() pebble.EventListener {
	return pebble.EventListener{
		WALCreated:    func(pebble.WALCreateInfo) { e.checkpoints.request() },
		CompactionEnd: e.backoff.ended,
		BackgroundError: func(err error) {
			if e.trusted() == nil && e.placement.refusal() == nil {
				e.upkeep.note(unexplained(err))
			}
		},
		DataCorruption: func(pebble.DataCorruptionInfo) {}, // The default handler exits the process.
	}
}
