package bulk

import (
	"context"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/node/internal/activity"
)

// A client's write waits behind a whole batch: for key locks at its coordinator, and again at each replica. So a load
// uses small batches while any node has clients. Large ones are about twice as fast on an idle cluster.

const sampleInterval = 125 * time.Millisecond

var (
	smallBatch = batchLimits{records: 100, bytes: 32 << 10}

	// The rate is low because a client that waits for each reply sends few requests while batches are large. The
	// doubt lasts until the second sample, so that a load does not begin with a stall.
	hasClients = activity.Threshold{Rate: 1, Hold: 2 * time.Second, Doubt: 200 * time.Millisecond}
)

// watchClients samples the requests of all nodes until ctx ends.
func (ld *Loader) watchClients(ctx context.Context) {
	var samples sync.WaitGroup
	defer samples.Wait()
	for {
		for node, count := range ld.writer.ClientCounters(ctx) {
			// A silent node must not delay the other samples.
			samples.Go(func() { ld.clients.Sample(node, hasClients, count) })
		}
		if !sleep.For(ctx, sampleInterval) {
			return
		}
	}
}

// nextBatch returns the limits of a load's next batch.
func (l *Load) nextBatch() batchLimits {
	if l.loader.clients.Busy() {
		return smallBatch
	}
	return batchLimits{records: l.sizes.batch, bytes: batchBytes}
}
