package txn

import (
	"bytes"
	"context"
	"hash/maphash"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

const (
	// The first round of a scan asks for between minScanEntries and firstScanEntries, which the replicas answer
	// without an HTTP request. Each further round asks for scanGrowth times as many as the scan has found.
	minScanEntries   = 16
	firstScanEntries = 200
	scanGrowth       = 6
	maxScanEntries   = 10_000

	// These are about the memory of a candidate without its key, and of a tombstone, in two scans.
	candidateBytes = 128
	tombstoneBytes = 48
)

// rangeScan is what the stores had in the first part of a range.
type rangeScan struct {
	keys  kv.Ranges
	order node.Order
	// bound is the position before which it knows all keys. It is empty before the first round, and once it is complete.
	bound    []byte
	complete bool

	// candidates has the keys that may exist, in order.
	candidates []candidate
	// tombstones has the fingerprints of the other entries, which are deleted or expired on a quorum.
	tombstones map[uint64]struct{}
	seed       maphash.Seed
	// flushed is the last flush before the first round.
	flushed uint64
	bytes   int

	// attempt is the last one that has used it.
	attempt uint64
	// wanted is how many keys the runs of a batch are waiting for, or 0.
	wanted int
}

// candidate is a key that a run must read to know whether it exists.
type candidate struct {
	key []byte
	// isCertain is set if the key existed during the scan, with a value of the given size.
	isCertain bool
	size      int
}

func newRangeScan(keys kv.Ranges, order node.Order) *rangeScan {
	return &rangeScan{keys: keys, order: order, tombstones: map[uint64]struct{}{}, seed: maphash.MakeSeed()}
}

// emptyCopy returns an empty scan of the same range, whose fingerprints are comparable.
func (s *rangeScan) emptyCopy() *rangeScan {
	next := newRangeScan(s.keys, s.order)
	next.seed = s.seed
	return next
}

func (s *rangeScan) direction() derived.Direction { return s.order.Direction() }

func (s *rangeScan) entries() int { return len(s.candidates) + len(s.tombstones) }

// reaches reports whether the scan knows all keys before a bound. An empty bound is the end of the range.
func (s *rangeScan) reaches(bound []byte) bool {
	if s.complete || len(s.bound) == 0 {
		return s.complete
	}
	return bytes.Equal(s.direction().Earlier(s.bound, bound), bound)
}

// nextRound returns how many entries to ask for, if a run needs a number of keys in all.
func (s *rangeScan) nextRound(needed int) int {
	first := min(max(needed, minScanEntries), firstScanEntries)
	return min(max(first, scanGrowth*s.entries()), maxScanEntries)
}

// extend scans about want more entries before a bound, which may be empty. It returns them. now is the time of the
// runs that will use the scan, or an earlier one.
func (s *rangeScan) extend(ctx context.Context, n Substrate, want int, until []byte, now int64) (node.RangePage, error) {
	direction := s.direction()
	page, err := n.ScanRange(ctx, s.keys.Intersect(direction.Between(s.bound, until)), s.order, want)
	if err != nil {
		return node.RangePage{}, err
	}
	if len(s.bound) == 0 {
		s.flushed = page.Flushed
	}
	s.bound = bytes.Clone(direction.Earlier(page.Bound, until))
	s.complete = len(s.bound) == 0
	for i := range page.Entries {
		s.add(&page.Entries[i], now)
	}
	return page, nil
}

func (s *rangeScan) add(e *node.RangeEntry, now int64) {
	if e.OnQuorum && !e.Live(now) { // A claim is always live.
		s.tombstones[s.fingerprint(e)] = struct{}{}
		s.bytes += tombstoneBytes
		return
	}
	s.candidates = append(s.candidates, candidate{key: bytes.Clone(e.Key), isCertain: e.OnQuorum && !claim.Is(&e.Entry), size: e.Size})
	s.bytes += candidateBytes + 2*len(e.Key)
}

// fingerprint identifies a write. A value keeps it when it expires.
func (s *rangeScan) fingerprint(e *node.RangeEntry) uint64 {
	type write struct {
		key     uint64
		version kv.Version
	}
	return maphash.Comparable(s.seed, write{key: maphash.Bytes(s.seed, e.Key), version: e.Version})
}

func (s *rangeScan) hasTombstone(e *node.RangeEntry) bool {
	_, has := s.tombstones[s.fingerprint(e)]
	return has
}

func (s *rangeScan) hasCandidate(key []byte) bool {
	direction := s.direction()
	_, has := slices.BinarySearchFunc(s.candidates, key, func(c candidate, key []byte) int { return direction.Compare(c.key, key) })
	return has
}

// rangeScans has the scans of a workspace, in the order of their first use.
type rangeScans []*rangeScan

// of returns the scan of a range, which it adds if necessary.
func (all *rangeScans) of(keys kv.Ranges, order node.Order) *rangeScan {
	isSame := func(a, b kv.Range) bool { return bytes.Equal(a.Start, b.Start) && bytes.Equal(a.End, b.End) }
	for _, s := range *all {
		if s.order == order && slices.EqualFunc(s.keys, keys, isSame) {
			return s
		}
	}
	s := newRangeScan(keys, order)
	*all = append(*all, s)
	return s
}

func (all rangeScans) bytes() (total int) {
	for _, s := range all {
		total += s.bytes
	}
	return total
}
