package replica

import (
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/peer"
)

// AttemptsQuestion returns the result of [Replica.SearchLog].
const AttemptsQuestion peer.Question[attempt.Query, attempt.Report] = "attempts"

// SearchLog returns the recent writes of the queried keys, or an empty report if the store is stalled. It waits
// for writes in progress, because the store may have applied one of them before a write that is already logged.
func (r *Replica) SearchLog(q attempt.Query) (report attempt.Report) {
	if r.stall.Stalled() == nil {
		flushes := r.FlushTimes()
		r.latch.exclusive(q.Keys, func() { report = r.Log.Search(q) })
		report.Flushes = flushes[:]
	}
	return report
}

// traces serves kv.Trace operations, which look up a key and version in the log of recent writes.
func (r *Replica) traces(ops []kv.Op, results []kv.Result) {
	for i := range ops {
		op := &ops[i]
		trace := &results[i].Entry.Value
		*trace = r.Log.Trace(op.Key, op.Version)
		if *trace == nil { // The write may be readable but not yet logged.
			r.latch.exclusive([]uint64{attempt.KeyHash(op.Key)}, func() { *trace = r.Log.Trace(op.Key, op.Version) })
		}
	}
}
