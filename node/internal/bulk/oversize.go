package bulk

import (
	"context"

	"golang.org/x/sync/semaphore"
)

// An empty window accepts a record of any size, and more streams mean more and smaller windows. So the bytes of records that
// exceed a window are counted for each owner:
//
//  1. They may add up to the owner's share of the load's memory.
//  2. A record counts as at most half of that share, so one can always wait while another is stored.
//  3. Records that fit into a window are not counted.

// oversizeLimit applies these rules for one owner.
type oversizeLimit struct {
	free   *semaphore.Weighted // bytes
	share  int64
	queues []*ownerQueue // the owner's streams
}

func newOversizeLimit(share int) *oversizeLimit {
	return &oversizeLimit{free: semaphore.NewWeighted(int64(share)), share: int64(share)}
}

// acquire waits until an empty window may take a record of some size. The load's mu is held.
func (o *oversizeLimit) acquire(w *window, size int) {
	bytes := min(int64(size), o.share/2)
	if !o.free.TryAcquire(bytes) {
		for _, q := range o.queues {
			if q.filling.oversize > 0 { // The flusher cannot send it, because it needs mu.
				q.send()
			}
		}
		_ = o.free.Acquire(context.Background(), bytes) // The workers of a cancelled load still drain their windows.
	}
	w.oversize = bytes
}

// release frees the bytes of a drained window.
func (o *oversizeLimit) release(w *window) {
	o.free.Release(w.oversize)
	w.oversize = 0
}
