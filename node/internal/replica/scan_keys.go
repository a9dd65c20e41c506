package replica

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// A scan of several partitions first asks the store's key index, and then reads only the keys that it names:
//
//   - A sorted page reads the first keys of its ranges in its direction, until it is full. Its bound is before the next key.
//   - Any other page is ordered by partition, so it needs all keys of its ranges. If there are too many, it seeks
//     in each partition instead. Enough of those seeks then find a key.

const (
	// An unsorted page takes at most maxLocated keys from the index, and locatedPerEntry for each entry that it may return.
	maxLocated      = 2048
	locatedPerEntry = 16
	// A page of the names in a folder takes up to maxLocatedNames, because each seek would read a value of any size.
	maxLocatedNames = 10_000
	// The keys that are kept may take as many bytes as the page, for which the caller has reserved memory, or else minLocatedBytes.
	minLocatedBytes = 256 << 10
	// sortedBatch is how many keys a sorted page takes from the index at a time.
	sortedBatch = 128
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

// collectByIndex fills the page, through the key index if that helps.
func (r *Replica) collectByIndex(ctx context.Context, c *collector, scanner kv.Scanner) error {
	isInStoredOrder := c.req.Until <= c.req.Partition+1 && c.req.Order.Direction() == derived.Ascending
	switch {
	case c.keyIndex == nil, isInStoredOrder:
	case c.req.Order.Sorted() && c.filter.Since == 0:
		sorted := *c
		err := sorted.collectSorted(ctx)
		// The index lists flushed keys until they are purged, and a scan of the partitions skips those faster.
		onlyFlushed := sorted.leftover && len(sorted.page.Entries) == 0 && sorted.page.Bound != nil
		if err == nil && !onlyFlushed { // If the store itself is failing, the scan of its partitions reports that.
			*c = sorted
			return nil
		}
	default:
		c.located = r.locate(ctx, c)
	}
	if err := c.checkBriefSeeks(); err != nil {
		return err
	}
	return c.collectAll(ctx, scanner)
}

// collectSorted looks up the keys of the index in the page's order, until the page is full. It takes a few from the index at a time,
// so that the store can prefetch them.
func (c *collector) collectSorted(ctx context.Context) error {
	keys := make([][]byte, 0, min(sortedBatch, max(0, c.req.Limit)+1))
	var failed error
	err := c.keyIndex.ScanKeys(ctx, c.req.Ranges, c.req.Order.Direction(), func(key []byte) bool {
		keys = append(keys, bytes.Clone(key))
		if len(keys) < sortedBatch && c.examined+len(keys) <= c.req.Limit {
			return true
		}
		failed = c.lookUpSorted(ctx, keys)
		keys = keys[:0]
		return failed == nil && c.page.Bound == nil
	})
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	return c.lookUpSorted(ctx, keys)
}

// lookUpSorted adds the entries of keys to a sorted page. If the page fills up, its bound is before the next key.
func (c *collector) lookUpSorted(ctx context.Context, keys [][]byte) error {
	c.upcoming = lookupQueue{keys: keys}
	for _, key := range keys {
		exhausted := c.examined >= c.req.Limit || c.size.reaches(c.values.limit) || time.Since(c.began) > scanPatience
		if exhausted && c.examined > 0 {
			c.page.Bound = c.req.Order.Direction().BoundBefore(key)
			return nil
		}
		c.prefetchNext(ctx)
		if p := kv.Partition(key, c.partitions); c.isRequested(p, key) {
			if err := cmp.Or(c.addIndexed(ctx, p, key), ctx.Err()); err != nil {
				return err
			}
		}
		c.examined++
	}
	return nil
}

// lookUp calls visit with a key's entry and the size of its value, unless it has no entry.
func (c *collector) lookUp(ctx context.Context, p int, key []byte, visit func(e *kv.Entry, size int)) error {
	err := c.keyIndex.Lookup(ctx, key, c.values.sends(p), visit)
	return cmp.Or(err, c.checkBriefSize())
}

// isRequested reports whether a key is in the requested partitions, and not before the request's start.
func (c *collector) isRequested(p int, key []byte) bool {
	if p == c.req.Partition {
		return bytes.Compare(key, c.req.From) >= 0
	}
	return p > c.req.Partition && p < c.req.Until
}

// addIndexed adds a key's entry to the page, unless it has none or was flushed.
func (c *collector) addIndexed(ctx context.Context, p int, key []byte) error {
	return c.lookUp(ctx, p, key, func(e *kv.Entry, size int) {
		if !c.skipsFlushed(e) {
			c.add(p, e.Key, e, size)
		}
	})
}

// locate returns the keys of the first requested partitions, or nil if the ranges have too many or the index cannot be used.
func (r *Replica) locate(ctx context.Context, c *collector) *locatedKeys {
	keysLeft := min(maxLocated, locatedPerEntry*max(1, c.req.Limit))
	if c.listsNamesInFolder() {
		keysLeft = maxLocatedNames
	}
	if c.req.Brief {
		keysLeft = min(keysLeft, peer.BriefEntries)
	}
	fingerprint := fingerprintOf(c.req.Ranges, keysLeft)
	remembered := r.wide.slot(fingerprint)
	if remembered.Load() == fingerprint {
		return nil
	}
	found := newLocatedKeys(c.req.Until)
	err := c.keyIndex.ScanKeys(ctx, c.req.Ranges, derived.Ascending, func(key []byte) bool {
		if keysLeft == 0 || found.bytes >= max(minLocatedBytes, c.req.Bytes) {
			remembered.Store(fingerprint)
			found = nil
			return false
		}
		keysLeft--
		if p := kv.Partition(key, r.partitions); p < found.until && p >= c.req.Partition {
			found.add(p, key)
			found.trim(&c.req)
		}
		return true
	})
	if err != nil { // If the store itself is failing, the scan of its partitions reports that.
		return nil
	}
	return found
}

// listsNamesInFolder reports whether a request wants no values, and all keys of less than a database.
func (c *collector) listsNamesInFolder() bool {
	if c.req.Values || c.filter.Since != 0 || len(c.req.Ranges) != 1 {
		return false
	}
	_, start := namespace.Split(c.req.Ranges[0].Start)
	return len(start) > 0
}

// locatedKeys has all requested keys of the partitions before until, sorted within each partition.
type locatedKeys struct {
	byPartition  map[int][][]byte
	until        int
	count, bytes int
	spare        [][]byte // has the space for the first key of further partitions
}

// newLocatedKeys returns an empty set, which takes the keys of a small folder without growing.
func newLocatedKeys(until int) *locatedKeys {
	const usual = 12
	return &locatedKeys{byPartition: make(map[int][][]byte, usual), until: until, spare: make([][]byte, usual)}
}

func (l *locatedKeys) add(p int, key []byte) {
	keys := l.byPartition[p]
	if keys == nil && len(l.spare) > 0 {
		keys = l.spare[:0:1]
		l.spare = l.spare[1:]
	}
	l.byPartition[p] = append(keys, bytes.Clone(key))
	l.count++
	l.bytes += len(key) + EntryOverhead
}

// trim drops the last partitions for as long as the others fill the page. The first one does not count, because the
// page may start near its end.
func (l *locatedKeys) trim(req *peer.ScanRequest) {
	needed := max(1, req.Limit) + len(l.byPartition[req.Partition])
	for l.count-len(l.byPartition[l.until-1]) >= needed {
		l.until--
		for _, key := range l.byPartition[l.until] {
			l.count--
			l.bytes -= len(key) + EntryOverhead
		}
		delete(l.byPartition, l.until)
	}
}

// visitLocated adds the located keys of a partition to an unsorted page, from a key on. They are all in the requested
// ranges, so it needs none of the seeks and callbacks of walk.
func (c *collector) visitLocated(ctx context.Context, p int, from []byte) error {
	visit := func(e *kv.Entry, size int) {
		if !c.skipsFlushed(e) {
			c.visit(p, e, size)
		}
	}
	keys := c.located.byPartition[p]
	for i := 0; i < len(keys) && !c.full; i++ {
		if bytes.Compare(keys[i], from) < 0 {
			continue
		}
		c.prefetchNext(ctx)
		if err := c.lookUp(ctx, p, keys[i], visit); err != nil {
			return err
		}
	}
	return nil
}

// lookUpRange looks up each located key of a partition that is in [from, end), and passes its entry to visit.
func (c *collector) lookUpRange(ctx context.Context, p int, from, end []byte, visit visitor) error {
	more := true
	for _, key := range c.located.byPartition[p] {
		if bytes.Compare(key, from) < 0 || !kv.Before(key, end) {
			continue
		}
		c.prefetchNext(ctx)
		err := c.lookUp(ctx, p, key, func(e *kv.Entry, size int) { more = visit(e, size) })
		if err != nil || !more {
			return err
		}
	}
	return nil
}
