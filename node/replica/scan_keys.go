package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// A scan of several partitions first asks the store's key index, and then reads only the keys that it names:
//
//   - A sorted page needs the first keys of its ranges. The key after those is its bound.
//   - Any other page is ordered by partition, so it needs all keys of its ranges. If there are too many, it seeks
//     in each partition instead. Enough of those seeks then find a key.

const (
	// An unsorted page takes at most maxLocated keys from the index, and locatedPerEntry for each entry that it may return.
	maxLocated      = 2048
	locatedPerEntry = 16
	// Those keys may take as many bytes as the page, for which the caller has reserved memory, or else minLocatedBytes.
	minLocatedBytes = 256 << 10
	// wideFor is how long a range that exceeded those limits is remembered, so that later pages skip the index.
	wideFor = 10 * time.Second
)

// wideRanges caches the fingerprints of ranges that recently had too many keys for the key index to help. A wrong
// result affects only performance. It is safe for concurrent use.
type wideRanges [64]atomic.Uint64

// fingerprintOf hashes ranges and limit together with the current time period, so that the result changes every
// wideFor.
func fingerprintOf(ranges kv.Ranges, limit int) uint64 {
	text := binary.AppendVarint(nil, time.Now().UnixNano()/int64(wideFor))
	text = binary.AppendVarint(text, int64(limit))
	for _, r := range ranges {
		text = append(text, r.Start...)
		text = append(text, r.End...)
	}
	return xxhash.Sum64(text)
}

func (w *wideRanges) slot(fingerprint uint64) *atomic.Uint64 { return &w[fingerprint%uint64(len(w))] }

// locate sets c.located if the key index can name all keys that the page needs.
func (r *Replica) locate(ctx context.Context, c *collector) {
	req := &c.req
	if c.keyIndex == nil || req.Until <= req.Partition+1 {
		return
	}
	if req.Order == peer.ByKey && c.filter.Since == 0 {
		c.located, c.page.Bound = r.firstKeys(ctx, c, max(1, req.Limit), max(1, req.Bytes))
		return
	}
	limit := min(maxLocated, locatedPerEntry*max(1, req.Limit))
	fingerprint := fingerprintOf(req.Ranges, limit)
	remembered := r.wide.slot(fingerprint)
	if remembered.Load() == fingerprint {
		return
	}
	located, next := r.firstKeys(ctx, c, limit, max(minLocatedBytes, req.Bytes))
	if next != nil {
		remembered.Store(fingerprint)
		return
	}
	c.located = located
}

// firstKeys reads keys from the index until it has reached either limit, and returns those of the requested partitions.
// next is the key after all that it has read, or nil. Both are nil if the index cannot be used.
func (r *Replica) firstKeys(ctx context.Context, c *collector, keysLeft, bytesLeft int) (byPartition map[int][][]byte, next []byte) {
	byPartition = map[int][][]byte{}
	err := c.keyIndex.ScanKeys(ctx, c.req.Ranges, func(key []byte) bool {
		if keysLeft == 0 || bytesLeft <= 0 {
			next = bytes.Clone(key)
			return false
		}
		keysLeft--
		if p := kv.Partition(key, r.partitions); p >= c.req.Partition && p < c.req.Until {
			byPartition[p] = append(byPartition[p], bytes.Clone(key))
			bytesLeft -= len(key) + EntryOverhead
		}
		return true
	})
	if err != nil { // If the store itself is failing, the scan of its partitions reports that.
		return nil, nil
	}
	return byPartition, next
}

// lookUpRange looks up each key of c.located[p] that is in [from, end), and passes its entry to visit.
func (c *collector) lookUpRange(ctx context.Context, p int, from, end []byte, visit visitor) error {
	more := true
	for _, key := range c.located[p] {
		if bytes.Compare(key, from) < 0 || !kv.Before(key, end) {
			continue
		}
		err := c.keyIndex.Lookup(ctx, key, c.req.Values, func(e *kv.Entry, size int) { more = visit(e, size) })
		if err != nil || !more {
			return err
		}
	}
	return nil
}
