package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// Scan returns a page of the local entries in a range of partitions, including tombstones and expired entries.
// Its errors include peer.ErrStale if the caller's ring is outdated, kv.ErrNoScan, and errors from the store.
func (r *Replica) Scan(ctx context.Context, req peer.ScanRequest) (peer.ScanPage, error) {
	as := bystander
	if isListing := len(req.Ranges) > 0 || req.Until > req.Partition+1; isListing {
		as = voter
	}
	s, err := r.beginScan(ctx, req.Ring, req.Read, req.Compare, as)
	if err != nil {
		return peer.ScanPage{}, err
	}
	defer s.Release()
	if req.Partition < 0 || req.Until > s.Ring.Partitions() {
		return peer.ScanPage{}, fmt.Errorf("partitions %d to %d are not all of the ring's %d", req.Partition, req.Until, s.Ring.Partitions())
	}
	req.Limit = min(req.Limit, ScanMax)
	req.Bytes = min(req.Bytes, peer.MaxPage)
	return r.scan(ctx, req, s.Read)
}

// scan reads a page from the store, without checking ring versions. read is the ring that this node reads, or nil.
func (r *Replica) scan(ctx context.Context, req peer.ScanRequest, read *ring.Ring) (peer.ScanPage, error) {
	scanner, ok := r.store.(kv.Scanner)
	if !ok {
		return peer.ScanPage{}, kv.ErrNoScan
	}
	c := collector{req: req, filter: filterOf(&req), index: derived.IndexOf(r.store), flushed: r.flushes.times.Load(), began: time.Now()}
	if len(req.Ranges) == 0 {
		c.req.Ranges = kv.Ranges{kv.PrefixRange(req.Prefix)}
		c.req.Order = peer.ByPartition
	}
	c.values = pageValuesOf(&req, read)
	c.partitions = r.partitions
	c.keyIndex = derived.KeyIndexOf(r.store)
	c.prefetcher = r.prefetcher
	if err := r.collectByIndex(ctx, &c, scanner); err != nil {
		return peer.ScanPage{}, err
	}
	if c.leftover {
		r.flushes.leftover.Store(true)
	}
	if !c.full {
		c.page.NextPartition = req.Until
		c.page.NextFrom = nil
	}
	if c.req.Order.Sorted() {
		c.keepFirst()
		slices.SortFunc(c.page.Entries, func(a, b peer.ScanEntry) int {
			if a.Partition != b.Partition {
				return a.Partition - b.Partition
			}
			return bytes.Compare(a.Key, b.Key)
		})
	}
	// Reload to include flushes during the scan.
	if times := r.flushes.times.Load(); times != nil && len(req.Ranges) > 0 {
		c.page.Flushed = slices.Clone(times[:])
	}
	if len(req.Ranges) > 0 {
		c.page.Mark = r.marks.highest.Load()
	}
	return c.page, nil
}

// ScanMax is the maximum number of entries that one scan examines.
const ScanMax = 10_000

// surveyed is the number of partitions that a scan checks for emptiness in one call to the store.
const surveyed = 256

// scanPatience is the time after which a scan starts no further partition.
const scanPatience = 500 * time.Millisecond

// collector builds the page for a scan request.
type collector struct {
	req      peer.ScanRequest
	index    derived.Index // the store's change index, or nil
	page     peer.ScanPage
	filter   derived.Filter
	examined int
	skipped  int // total size of the values that the filter has rejected
	values   pageValues
	size     pageSize
	full     bool
	flushed  *FlushTimes
	leftover bool // The scan has skipped a flushed entry.
	began    time.Time
	// unsorted is the index of the first entry that keepFirst may reorder or drop. sortKey is a scratch buffer
	// for the hash-prefixed keys of peer.ByHash.
	unsorted int
	sortKey  []byte

	partitions int                // of the store
	keyIndex   derived.KeyIndex   // the store's key index, or nil
	prefetcher derived.Prefetcher // may be nil
	// located, unless it is nil, has all keys that the page may need.
	located  *locatedKeys
	upcoming lookupQueue
}

// visitor takes an entry and the size of its value, and reports whether to continue. The value may be missing
// unless the page sends it.
type visitor func(e *kv.Entry, size int) bool

// collectAll visits the requested partitions that may have entries, until the page is full.
func (c *collector) collectAll(ctx context.Context, scanner kv.Scanner) error {
	if c.located != nil {
		c.page.Entries = slices.Grow(c.page.Entries, min(c.located.count, max(0, c.req.Limit)))
		partitions := slices.AppendSeq(make([]int, 0, len(c.located.byPartition)), maps.Keys(c.located.byPartition))
		slices.Sort(partitions)
		c.queueLocated(partitions)
		err := c.collect(ctx, scanner, partitions)
		if !c.full && c.located.until < c.req.Until {
			c.stop(c.located.until, nil)
		}
		return err
	}
	for first := c.req.Partition; first < c.req.Until && !c.full; first += surveyed {
		partitions := make([]int, min(surveyed, c.req.Until-first))
		for i := range partitions {
			partitions[i] = first + i
		}
		occupied, err := kv.Occupied(ctx, scanner, partitions)
		if err != nil {
			return err
		}
		if err := c.collect(ctx, scanner, occupied); err != nil {
			return err
		}
	}
	return nil
}

// collect visits partitions until the page is full.
func (c *collector) collect(ctx context.Context, scanner kv.Scanner, partitions []int) error {
	for _, p := range partitions {
		var from []byte
		if p == c.req.Partition {
			from = c.req.From
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if p > c.req.Partition && time.Since(c.began) > scanPatience {
			c.stop(p, nil)
			return nil
		}
		err := c.partition(ctx, scanner, p, from)
		if errors.Is(err, damage.ErrPartition) && p > c.req.Partition {
			// The next scan begins with this partition and fails, so that other replicas are asked for it.
			c.page.Entries = slices.DeleteFunc(c.page.Entries, func(e peer.ScanEntry) bool { return e.Partition == p })
			c.stop(p, nil)
			return nil
		}
		if err != nil || c.full {
			return err
		}
	}
	return nil
}

// stop ends the page before a key.
func (c *collector) stop(partition int, key []byte) {
	c.full = true
	c.page.NextPartition = partition
	c.page.NextFrom = slices.Clone(key)
}

// partition adds a partition's entries to the page.
func (c *collector) partition(ctx context.Context, scanner kv.Scanner, p int, from []byte) error {
	switch c.req.Order {
	case peer.ByKey, peer.ByKeyDescending:
		direction := c.req.Order.Direction()
		oldBound := c.page.Bound
		err := c.walk(ctx, scanner, p, from, func(e *kv.Entry, size int) bool {
			isInPage := c.offer(p, e.Key, e, size)
			return isInPage || direction == derived.Descending // A store scans upward, so the first keys are still to come.
		})
		if !bytes.Equal(c.page.Bound, oldBound) {
			c.req.Ranges = c.req.Ranges.Intersect(direction.Until(c.page.Bound))
		}
		return err
	case peer.ByHash:
		c.unsorted = len(c.page.Entries)
		err := c.walk(ctx, scanner, p, nil, func(e *kv.Entry, size int) bool {
			c.sortKey = append(binary.BigEndian.AppendUint32(c.sortKey[:0], peer.ScanHash(e.Key)), e.Key...)
			if bytes.Compare(c.sortKey, from) >= 0 {
				c.offer(p, c.sortKey, e, size)
			}
			return true
		})
		c.keepFirst()
		if c.page.Bound != nil {
			c.stop(p, c.page.Bound)
			c.page.Bound = nil
		}
		return err
	default:
		if c.located != nil && c.filter.Since == 0 {
			return c.visitLocated(ctx, p, from)
		}
		return c.walk(ctx, scanner, p, from, func(e *kv.Entry, size int) bool { return c.visit(p, e, size) })
	}
}

// walk visits a partition's entries in the requested ranges, and seeks over the gaps between them.
func (c *collector) walk(ctx context.Context, scanner kv.Scanner, p int, from []byte, visit visitor) error {
	ranges := c.req.Ranges
	from, more := ranges.Seek(from)
	for more {
		more = false
		err := c.scanRange(ctx, scanner, p, from, ranges[len(ranges)-1].End, func(e *kv.Entry, size int) bool {
			if !ranges.Contains(e.Key) {
				from, more = ranges.Seek(e.Key)
				return false
			}
			return c.skipsFlushed(e) || visit(e, size)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// skipsFlushed reports whether an entry was flushed, and notes that it is left over.
func (c *collector) skipsFlushed(e *kv.Entry) bool {
	isFlushed := c.flushed.Covers(e.Key, e.Version)
	c.leftover = c.leftover || isFlushed
	return isFlushed
}

// visit adds an entry to the page. If a limit is reached, it instead ends the page before the entry and returns
// false.
func (c *collector) visit(partition int, e *kv.Entry, size int) bool {
	exhausted := c.examined >= c.req.Limit || c.skipped > maxSkipped
	withEntry := c.size.plus(c.values.sizeOf(partition, e.Key, size))
	wouldOverflow := c.size.sent > 0 && withEntry.exceeds(c.values.limit)
	if exhausted || wouldOverflow {
		c.stop(partition, e.Key)
		return false
	}
	c.examined++
	c.add(partition, e.Key, e, size)
	return true
}

// offer adds an entry to a sorted page, from which earlier keys may later displace it. It returns false if key is
// beyond the page's bound.
func (c *collector) offer(partition int, key []byte, e *kv.Entry, size int) bool {
	if !c.req.Order.Direction().IsBefore(key, c.page.Bound) {
		return false
	}
	c.add(partition, key, e, size)
	if len(c.page.Entries) > 2*c.req.Limit || c.size.exceeds(c.values.limit.plus(c.values.limit)) {
		c.keepFirst()
	}
	return true
}

// keepFirst sorts the offered entries, and drops the last keys until the page fits its limits. The page's bound
// is before the keys that it has dropped.
func (c *collector) keepFirst() {
	direction := c.req.Order.Direction()
	all := c.page.Entries
	slices.SortFunc(all[c.unsorted:], func(a, b peer.ScanEntry) int { return direction.Compare(a.Key, b.Key) })
	for len(all) > max(1, c.unsorted) && (len(all) > c.req.Limit || c.size.exceeds(c.values.limit)) {
		last := &all[len(all)-1]
		c.page.Bound = direction.BoundBefore(last.Key)
		c.size = c.size.minus(c.values.sizeOf(last.Partition, last.Key, last.Size))
		*last = peer.ScanEntry{} // The array must not keep the value in memory.
		all = all[:len(all)-1]
	}
	c.page.Entries = all
}

func (c *collector) add(partition int, key []byte, e *kv.Entry, size int) {
	if !c.filter.Selects(e) {
		c.skipped += len(e.Value)
		return
	}
	taken := peer.ScanEntry{Entry: *e, Partition: partition, Size: size}
	taken.Key = slices.Clone(key)
	taken.Value = nil
	switch {
	case c.values.sends(partition):
		taken.Value = append([]byte{}, e.Value...)
	case c.req.Values && size == 0: // The caller cannot tell that this value is omitted.
		taken.Value = []byte{}
	}
	c.size = c.size.plus(c.values.sizeOf(partition, key, size))
	c.page.Entries = append(c.page.Entries, taken)
}
