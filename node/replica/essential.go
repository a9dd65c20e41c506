package replica

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/internal/headroom"
	"github.com/thunderdb/thunderdb/kv"
)

// applyEssential offers a full store the entries of transactions again, now with its headroom.
// Its caller holds latch.
func (r *Replica) applyEssential(ctx context.Context, ops []kv.Op, results []kv.Result) {
	var again []kv.Op
	var at []int
	for i := range results {
		if results[i].Err != nil && errors.Is(results[i].Err, kv.ErrFull) && claim.Essential(&ops[i].Entry) {
			again, at = append(again, ops[i]), append(at, i)
		}
	}
	if len(again) == 0 {
		return
	}
	applied := make([]kv.Result, len(again))
	r.applyLatched(headroom.Allow(ctx), again, applied, false)
	for i, result := range applied {
		results[at[i]] = result
	}
}
