package bulk

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

// A batch passes through several stages that each use one CPU. So on a larger machine, an owner's records are divided into
// streams, whose batches overlap:
//
//  1. A partition belongs to one stream, so a key's records stay in order. The streams follow [keyhash.Classes], so their batches
//     share no locks.
//  2. An owner has up to two large batches in flight, or more small ones.
//  3. A batch runs alone unless its stream's last one was quick. Otherwise batches could time out behind each other on a slow
//     disk or link.
//  4. A stream that is idle does not wait for its window to fill.
const (
	ownerBytes = 2 * batchBytes
	quickBatch = 500 * time.Millisecond
)

// streamsFor returns the number of streams for each of some owners. The load's memory must suffice for their windows.
func (l *Load) streamsFor(owners int) int {
	batches := l.loader.self.Distances.Parallelism.Batches / 2 // The others are left to clients, who would wait for them.
	affordable := int(l.sizes.windows) / (2 * owners * batchBytes)
	streams := keyhash.Classes
	for streams > max(1, min(batches, affordable)) {
		streams /= 2
	}
	return streams
}

// turns applies rules 2 and 3 for one stream. It is not safe for concurrent use.
type turns struct {
	inFlight *semaphore.Weighted // It has ownerBytes, and is shared by the owner's streams.
	wasQuick bool
}

// run calls store once a batch of up to some bytes may be sent.
func (t *turns) run(bytes int, store func()) {
	weight := int64(ownerBytes)
	if t.wasQuick {
		weight = int64(min(bytes, batchBytes))
	}
	_ = t.inFlight.Acquire(context.Background(), weight) // A cancelled load must still fail each record, and its batches end at once.
	defer t.inFlight.Release(weight)
	began := time.Now()
	store()
	t.wasQuick = time.Since(began) < quickBatch
}
