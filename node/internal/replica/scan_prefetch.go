package replica

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/node/peer"
)

// lookupQueue has the keys that a page expects to look up next, in their order. A wrong guess affects only speed.
type lookupQueue struct {
	keys       [][]byte
	prefetched int // It counts the first keys, which the store has prefetched.
}

// queueLocated expects the lookups of the located keys in these partitions.
func (c *collector) queueLocated(partitions []int) {
	c.upcoming = lookupQueue{}
	for _, p := range partitions {
		c.queue(c.located.byPartition[p])
	}
}

// queue expects the lookups that these keys need.
func (c *collector) queue(keys []indexedKey) {
	if c.prefetcher == nil {
		return
	}
	for i := range keys {
		key := &keys[i]
		isAhead := c.req.Order == peer.ByHash || c.isRequested(key.partition, key.Key)
		if isAhead && c.needsLookup(key) {
			c.upcoming.keys = append(c.upcoming.keys, key.Key)
		}
	}
}

// prefetchNext must precede each lookup. It lets the store read that key together with the next ones that fit into the page.
func (c *collector) prefetchNext(ctx context.Context) {
	q := &c.upcoming
	if c.prefetcher == nil || len(q.keys) == 0 {
		return
	}
	if q.prefetched == 0 {
		keys := q.keys[:min(len(q.keys), max(1, c.req.Limit-c.examined+1))]
		bytesLeft := min(c.values.limit.sent-c.size.sent, c.values.limit.listed-c.size.listed)
		use := derived.LookUpVersion
		if c.req.Values { // A value that is not sent counts against the page too, and shares its block with the key.
			use = derived.LookUpValue
		}
		q.prefetched = c.prefetcher.Prefetch(ctx, len(keys), bytesLeft, func(i int) ([]byte, derived.Use) { return keys[i], use })
	}
	q.keys = q.keys[1:]
	q.prefetched--
}
