package replica

import (
	"bytes"
	"context"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// lookupQueue has the keys that a page expects to look up next, in their order. A wrong guess affects only speed.
type lookupQueue struct {
	keys       [][]byte
	prefetched int // It counts the first keys, which the store has prefetched.
}

// queueLocated expects the lookups of the located keys in these partitions.
func (c *collector) queueLocated(partitions []int) {
	if c.prefetcher == nil {
		return
	}
	keys := make([][]byte, 0, c.located.count)
	for _, p := range partitions {
		for _, key := range c.located.byPartition[p] {
			isListed := p == c.req.Partition && c.req.Order != peer.ByHash && bytes.Compare(key, c.req.From) < 0
			if !isListed {
				keys = append(keys, key)
			}
		}
	}
	c.upcoming = lookupQueue{keys: keys}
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
		q.prefetched = c.prefetcher.Prefetch(ctx, len(keys), bytesLeft, func(i int) ([]byte, derived.Use) { return keys[i], c.useOf(keys[i]) })
	}
	q.keys = q.keys[1:]
	q.prefetched--
}

// useOf returns what the page needs of a key's entry.
func (c *collector) useOf(key []byte) derived.Use {
	switch {
	case !c.req.Values:
		return derived.LookUpVersion
	case c.values.sends(kv.Partition(key, c.partitions)):
		return derived.LookUpValue
	}
	return derived.LookUpSize // Another replica sends the value.
}
