package maintenance

import (
	"context"
	"fmt"
	"math"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// maxSweeps bounds the calls of Expire before a pass.
const maxSweeps = 64

// tombstoneIndex returns the store's index, or nil if a pass must scan. The index lacks the expired entries that are
// not tombstones yet, so these are converted first. A store that cannot do that is scanned.
func (c *collection) tombstoneIndex(ctx context.Context) derived.Index {
	index := derived.IndexOf(c.Store)
	expirer, expires := c.Store.(kv.Expirer)
	if index == nil || !expires || c.plan.Cutoff > c.Clock.Now() {
		return nil
	}
	for range maxSweeps {
		removed, err := expirer.Expire(ctx, min(c.plan.Cutoff, c.Clock.Passed()), sweepBudget)
		c.expired.Add(int64(removed))
		if err != nil { // expiryTask reports it.
			return nil
		}
		if removed == 0 {
			break
		}
	}
	return index
}

// readIndex fills the batch from the index, and returns the cursor to continue with, or nil at the end.
func (c *collection) readIndex(ctx context.Context, p int, cursor []byte) ([]byte, error) {
	if _, expiring := c.mayHave(p); expiring { // These become tombstones without a write.
		c.Replica.Due.Lower(p, 0)
	}
	reachedCutoff := false
	next, err := c.index.ScanTombstones(ctx, p, cursor, math.MaxInt64, func(e *kv.Entry) bool {
		if c.full() {
			return false
		}
		reachedCutoff = !c.addDead(p, e)
		return !reachedCutoff
	})
	if err != nil {
		return nil, fmt.Errorf("list the tombstones of partition %d: %w", p, err)
	}
	if reachedCutoff {
		return nil, nil
	}
	return next, nil
}

// mayHave reports whether a partition may have tombstones, and values with a TTL. It reads no entries.
func (c *collection) mayHave(p int) (tombstones, expiring bool) {
	summaries := derived.SummariesOf(c.Store)
	if summaries == nil {
		return true, true
	}
	held, built := summaries.Summary(p)
	return !built || held.Tombstones() > 0, !built || held.Expiring() > 0
}
