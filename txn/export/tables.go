package export

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/thunderdb/thunderdb/txn/spill"
)

// A chunk takes at most maxChunkKeys, and about maxChunkBytes, from each table.
const (
	maxChunkKeys  = 10_000
	maxChunkBytes = 1 << 20
)

// Storage says where a node keeps the saved state of snapshots.
type Storage struct {
	Dirs []*spill.Dir
	// Limit is the memory that an executor's snapshots may take if they cannot be spilled. The inboxes may take
	// another quarter of that.
	Limit int
}

func (st Storage) newTable() *spill.Table { return spill.NewTable(st.Dirs) }

// spillAbove is the memory at which tables are spilled. It is small, because commits may wait for that.
func (st Storage) spillAbove() int { return min(st.Limit/8, 8<<20) }

// trim spills the largest tables until the others fit in memory.
func (st Storage) trim(tables []*spill.Table) error {
	for memoryOf(tables) > st.spillAbove() {
		largest := slices.MaxFunc(tables, func(a, b *spill.Table) int { return cmp.Compare(a.Memory(), b.Memory()) })
		if err := largest.Spill(); err != nil {
			return err
		}
	}
	return nil
}

func memoryOf(tables []*spill.Table) int {
	total := 0
	for _, t := range tables {
		total += t.Memory()
	}
	return total
}

// record is a saved key.
type record struct {
	at position
	// entry is encoded. It is empty if the key has not changed; see snapshot.unwritten.
	entry []byte
}

// chunk has all records of some tables in [from, end), in order.
type chunk struct {
	from, end position
	records   []record
}

// overlay adds the records of a table, which replace those with the same key. It lowers the chunk's end if the table
// has more than maxKeys in the range, or too many bytes. It leaves the previous slice of records unchanged.
func (c *chunk) overlay(t *spill.Table, maxKeys int) error {
	var added []record
	size := 0
	err := t.Scan(c.from, c.end, func(at, entry []byte) bool {
		added = append(added, record{at, entry})
		size += len(at) + len(entry)
		full := len(added) == maxKeys || size >= maxChunkBytes
		if full {
			c.end = position(at).next()
		}
		return !full
	})
	for _, r := range c.records {
		if !r.at.before(c.from) && r.at.before(c.end) {
			added = append(added, r)
		}
	}
	slices.SortStableFunc(added, func(a, b record) int { return bytes.Compare(a.at, b.at) })
	c.records = slices.CompactFunc(added, func(a, b record) bool { return bytes.Equal(a.at, b.at) })
	return err
}
