package pebblekv

import (
	"encoding/binary"
	"fmt"
	"io"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/kv"
)

// counts holds the number and size of the stored entries. Each batch writes its change to the counts as a merge
// record, atomically with its entries, so both agree after a crash. The total is read when the database is
// opened.
type counts struct {
	entries int64 // all entries, including tombstones
	keys    int64 // entries other than tombstones, even if expired
	bytes   int64 // the key and value bytes of the entries counted in keys
}

// countsSize is the size of encoded counts in bytes.
const countsSize = 3 * 8

var countsKey = []byte{prefixCounts}

func (c *counts) add(d counts) {
	c.entries += d.entries
	c.keys += d.keys
	c.bytes += d.bytes
}

func (c counts) minus(d counts) counts {
	return counts{entries: c.entries - d.entries, keys: c.keys - d.keys, bytes: c.bytes - d.bytes}
}

func (c counts) encode() []byte {
	dst := make([]byte, 0, countsSize)
	dst = binary.BigEndian.AppendUint64(dst, uint64(c.entries))
	dst = binary.BigEndian.AppendUint64(dst, uint64(c.keys))
	return binary.BigEndian.AppendUint64(dst, uint64(c.bytes))
}

func parseCounts(data []byte) (counts, error) {
	if len(data) != countsSize {
		return counts{}, fmt.Errorf("%w: counts of %d bytes", kv.ErrCorrupt, len(data))
	}
	return counts{
		entries: int64(binary.BigEndian.Uint64(data)),
		keys:    int64(binary.BigEndian.Uint64(data[8:])),
		bytes:   int64(binary.BigEndian.Uint64(data[16:])),
	}, nil
}

// replace adjusts the counts for the replacement of old with now. Either may be nil.
func (c *counts) replace(old *head, now *kv.Entry) {
	if old != nil {
		c.entries--
		c.live(&old.Entry, old.size, -1)
	}
	if now != nil {
		c.entries++
		c.live(now, len(now.Value), 1)
	}
}

func (c *counts) live(e *kv.Entry, valueSize int, sign int64) {
	if !e.Deleted {
		c.keys += sign
		c.bytes += sign * int64(len(e.Key)+valueSize)
	}
}

// ledger keeps the counts of an open database in memory. It is safe for concurrent use.
type ledger struct {
	mu  sync.Mutex // guards sum
	sum counts
}

func (l *ledger) add(d counts) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sum.add(d)
}

func (l *ledger) load() counts {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sum
}

// countsMerger returns the Pebble merge operator that adds up counts. Its name is stored on disk, and must not
// change.
func countsMerger() *pebble.Merger {
	return &pebble.Merger{
		Name: "thunderdb.counts.1",
		Merge: func(_, value []byte) (pebble.ValueMerger, error) {
			sum, err := parseCounts(value)
			return &countsSum{sum}, err
		},
	}
}

// countsSum implements [pebble.ValueMerger].
type countsSum struct{ counts }

func (s *countsSum) MergeNewer(value []byte) error {
	d, err := parseCounts(value)
	s.add(d)
	return err
}

func (s *countsSum) MergeOlder(value []byte) error { return s.MergeNewer(value) }

func (s *countsSum) Finish(bool) ([]byte, io.Closer, error) { return s.encode(), nil, nil }
