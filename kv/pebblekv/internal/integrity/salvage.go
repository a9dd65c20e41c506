package integrity

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// The code in salvage*.go reads what is left in the tables and logs of a Pebble database, without its MANIFEST. It skips
// whatever it cannot read, and changes no file.

// SalvageTable names a table file, of which only the keys from Smallest to Largest count.
type SalvageTable struct {
	Name     string `json:"name"`
	Smallest []byte `json:"smallest"`
	Largest  []byte `json:"largest"`
}

// SalvageFiles is some files of one directory.
type SalvageFiles struct {
	FS      vfs.FS
	Dir     string
	Options sstable.ReaderOptions
	Tables  []SalvageTable
	Logs    []string
}

// write is one operation on a key.
type write struct {
	key, value []byte
	seq        pebble.SeqNum
	kind       pebble.InternalKeyKind
}

// cursor yields the writes of one file to a span, in the order of their keys.
type cursor interface {
	// peek returns the current write, or nil at the end.
	peek() *write
	next()
	// err returns an error if a read has failed for a reason other than damage.
	err() error
}

// Read calls visit for each key in the spans, which must be sorted and disjoint. values holds what was written to
// the key since it was last deleted, newest first, and is not empty. visit may keep its arguments.
//
// The error is that of ctx or of visit, or says that an intact file could not be read.
func (f SalvageFiles) Read(ctx context.Context, spans []pebble.KeyRange, visit func(key []byte, values [][]byte) error) error {
	logged, loggedDeletions, err := f.readLogs(spans)
	if err != nil {
		return err
	}
	tables := tableCache{files: f}
	defer tables.close()
	for _, span := range spans {
		cursors, deletions, err := tables.cursors(span)
		if err != nil {
			return err
		}
		deletions = append(deletions, loggedDeletions.in(span)...)
		if err := merge(ctx, append(cursors, logged.in(span)), deletions, visit); err != nil {
			return err
		}
	}
	return nil
}

// merge visits the keys of cursors.
func merge(ctx context.Context, cursors []cursor, deletions rangeDeletions, visit func(key []byte, values [][]byte) error) error {
	for ctx.Err() == nil {
		writes := takeSmallest(cursors)
		for _, c := range cursors {
			if err := c.err(); err != nil {
				return err
			}
		}
		if len(writes) == 0 {
			return nil
		}
		writes = slices.DeleteFunc(writes, deletions.deletes)
		values := liveValues(writes)
		if len(values) == 0 {
			continue
		}
		if err := visit(writes[0].key, values); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// takeSmallest returns all writes of the smallest key, and moves the cursors past it.
func takeSmallest(cursors []cursor) (writes []write) {
	var smallest []byte
	for _, c := range cursors {
		if w := c.peek(); w != nil && (smallest == nil || bytes.Compare(w.key, smallest) < 0) {
			smallest = w.key
		}
	}
	for _, c := range cursors {
		for w := c.peek(); w != nil && bytes.Equal(w.key, smallest); w = c.peek() {
			writes = append(writes, *w)
			c.next()
		}
	}
	return writes
}

// liveValues returns the values that no later write has deleted, newest first.
func liveValues(writes []write) (values [][]byte) {
	slices.SortFunc(writes, func(a, b write) int { return cmp.Compare(b.seq, a.seq) })
	for _, w := range writes {
		switch w.kind {
		case pebble.InternalKeyKindSet:
			values = append(values, w.value)
		case pebble.InternalKeyKindSetWithDelete: // A compaction has merged it with the deletion before it.
			return append(values, w.value)
		default:
			return values
		}
	}
	return values
}
