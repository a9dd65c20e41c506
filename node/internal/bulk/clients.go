package bulk

import (
	"context"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/node/internal/activity"
)

// A client's write waits behind a whole batch: for key locks at its coordinator, and again at each replica. So a load
// uses small batches while any node has clients. Large ones are several times as fast on an idle cluster.

const sampleInterval = 125 * time.Millisecond

var (
	smallBatch = batchLimits{records: 64, bytes: 32 << 10}

	// The rate is above that of a health check on a key. It is no higher, because a client that waits for each reply sends
	// few requests while batches are large. The doubt lasts until the second sample, so that a load does not begin with a stall.
	hasClients = activity.Threshold{Rate: 2, Burst: 2, Hold: 2 * time.Second, Doubt: 200 * time.Millisecond}
)

// watchClients samples the requests of all nodes until ctx ends.
func (l *Load) watchClients(ctx context.Context) {
	for {
		l.workers.Go(func() { // A silent node must not delay the next round.
			l.loader.sampleClients(ctx)
			l.sampled.Store(true)
		})
		if !sleep.For(ctx, sampleInterval) {
			return
		}
	}
}

// sampleClients samples all nodes concurrently, except those that an earlier round is still waiting for.
func (ld *Loader) sampleClients(ctx context.Context) {
	var samples sync.WaitGroup
	for node, count := range ld.writer.ClientCounters(ctx) {
		samples.Go(func() { ld.clients.Sample(node, hasClients, count) })
	}
	samples.Wait()
}

// nextBatch returns the limits of the next batch for an owner. A small batch is about a millisecond of work. It grows with
// the time that a write to that owner waits for the network and the disk, or a distant node would slow a load a hundredfold.
func (l *Load) nextBatch(owner string) batchLimits {
	limits := batchLimits{records: l.sizes.batch, bytes: batchBytes}
	if l.sampled.Load() && !l.loader.clients.Busy() {
		return limits
	}
	scale := 1 + int(l.loader.self.Distances.WriteWaitAt(owner).Milliseconds())
	limits.records = min(limits.records, scale*smallBatch.records)
	limits.bytes = min(limits.bytes, scale*smallBatch.bytes)
	return limits
}
