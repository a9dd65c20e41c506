package replica

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// SearchLog returns the recent applies of some keys. It waits for those in progress, which the
// store may have taken before one that is logged already.
func (r *Replica) SearchLog(q attempt.Query) (report attempt.Report) {
	if r.stall.Stalled() == nil {
		flushes := r.FlushTimes()
		r.latch.exclusive(q.Keys, func() { report = r.Log.Search(q) })
		report.Flushes = flushes[:]
	}
	return report
}

func (r *Replica) answerAttempts(_ context.Context, raw json.RawMessage) (any, error) {
	var q attempt.Query
	if err := json.Unmarshal(raw, &q); err != nil {
		return nil, fmt.Errorf("decode %s: %w", attempt.Question, err)
	}
	return r.SearchLog(q), nil
}

// traces performs kv.Trace operations.
func (r *Replica) traces(ops []kv.Op, results []kv.Result) {
	for i := range ops {
		op, trace := &ops[i], &results[i].Entry.Value
		if *trace = r.Log.Trace(op.Key, op.Version); *trace == nil { // it may be visible and not logged yet
			r.latch.exclusive([]uint64{attempt.KeyHash(op.Key)}, func() { *trace = r.Log.Trace(op.Key, op.Version) })
		}
	}
}
