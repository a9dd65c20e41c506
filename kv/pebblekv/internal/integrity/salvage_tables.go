package integrity

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// FindSalvageFiles returns the logs and the readable tables in a directory.
func FindSalvageFiles(fs vfs.FS, dir string, opts sstable.ReaderOptions) (SalvageFiles, error) {
	f := SalvageFiles{FS: fs, Dir: dir, Options: opts}
	names, err := fs.List(dir)
	if err != nil {
		return f, err
	}
	slices.Sort(names)
	for _, name := range names {
		if strings.HasSuffix(name, ".log") {
			f.Logs = append(f.Logs, name)
		}
		if !strings.HasSuffix(name, ".sst") {
			continue
		}
		if err := f.addTable(name); err != nil {
			return f, err
		}
	}
	return f, nil
}

// addTable adds a table with the bounds of its readable keys and range deletions, if it has any.
func (f *SalvageFiles) addTable(name string) error {
	c, err := f.open(name)
	if c == nil {
		return err
	}
	defer c.close()
	c.seek(nil, nil)
	var bounds [][]byte
	if first := c.peek(); first != nil {
		bounds = append(bounds, first.key, c.table.Blocks[len(c.table.Blocks)-1].Separator)
	}
	for _, d := range c.deletions {
		bounds = append(bounds, d.Start, d.End)
	}
	if len(bounds) > 0 {
		f.Tables = append(f.Tables, SalvageTable{Name: name, Smallest: slices.MinFunc(bounds, bytes.Compare), Largest: slices.MaxFunc(bounds, bytes.Compare)})
	}
	return c.err()
}

// open returns neither a cursor nor an error if the table is missing, or its index is damaged.
func (f *SalvageFiles) open(name string) (*tableCursor, error) {
	path := f.FS.PathJoin(f.Dir, name)
	file, err := f.FS.Open(path)
	if err != nil {
		return nil, unlessDamage(err)
	}
	t, err := openTable(file, path, f.Options)
	if err != nil {
		return nil, unlessDamage(err)
	}
	deletions, err := readRangeDeletions(t)
	if err != nil {
		return nil, errors.Join(err, t.Close())
	}
	iter, err := t.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		return nil, errors.Join(unlessDamage(err), t.Close())
	}
	return &tableCursor{table: t, iter: iter, deletions: deletions}, nil
}

func unlessDamage(err error) error {
	if IsDamage(err) {
		return nil
	}
	return err
}

// tableCursor is a cursor that skips bad blocks.
type tableCursor struct {
	table   *Table
	iter    sstable.Iterator
	end     []byte // It is the first key not to yield, or nil.
	current *write
	failure error

	deletions rangeDeletions
}

func (c *tableCursor) err() error { return c.failure }

// skips reports whether a read has met damage. It records any other error.
func (c *tableCursor) skips(err error) bool {
	c.failure = cmp.Or(c.failure, unlessDamage(err))
	return IsDamage(err)
}

func (c *tableCursor) peek() *write { return c.current }

func (c *tableCursor) next() {
	position := c.current.key
	if found := c.iter.Next(); found != nil {
		value, _, err := found.Value(nil)
		c.yield(found.K, value, err)
		return
	}
	c.current = nil
	if c.skips(c.iter.Error()) {
		c.seek(c.blockAfter(position), c.end)
	}
}

// seek moves to the first readable key from start on.
func (c *tableCursor) seek(start, end []byte) {
	c.end = end
	c.current = nil
	for end == nil || bytes.Compare(start, end) < 0 {
		if found := c.iter.SeekGE(start, 0); found != nil {
			value, _, err := found.Value(nil)
			c.yield(found.K, value, err)
			return
		}
		following := c.blockAfter(start)
		if !c.skips(c.iter.Error()) || bytes.Equal(following, start) {
			return
		}
		start = following
	}
}

// yield makes a write the current one. It skips one whose value is in a bad block.
func (c *tableCursor) yield(key sstable.InternalKey, value []byte, unreadable error) {
	if c.end != nil && bytes.Compare(key.UserKey, c.end) >= 0 {
		c.current = nil
		return
	}
	c.current = &write{key: bytes.Clone(key.UserKey), value: bytes.Clone(value), seq: key.SeqNum(), kind: key.Kind()}
	if c.skips(unreadable) {
		c.next()
	}
}

// blockAfter returns the smallest key beyond the block in which a key belongs, or that key if it is beyond all blocks.
func (c *tableCursor) blockAfter(key []byte) []byte {
	blocks := c.table.Blocks
	at, _ := slices.BinarySearchFunc(blocks, key, func(b Block, key []byte) int { return bytes.Compare(b.Separator, key) })
	if at == len(blocks) {
		return key
	}
	return successor(blocks[at].Separator)
}

func successor(key []byte) []byte { return append(bytes.Clone(key), 0) }

func (c *tableCursor) close() {
	_ = c.iter.Close() // It repeats the last error of a read.
	_ = c.table.Close()
}

// tableCache keeps a table open while consecutive spans overlap it.
type tableCache struct {
	files SalvageFiles
	open  map[int]*tableCursor // The key is an index of files.Tables. An unreadable table has a nil cursor.
}

// cursors returns the cursors of the tables that overlap a span, which are valid until the next call, and their range deletions.
func (tc *tableCache) cursors(span pebble.KeyRange) (cursors []cursor, deletions rangeDeletions, err error) {
	if tc.open == nil {
		tc.open = map[int]*tableCursor{}
	}
	for i, t := range tc.files.Tables {
		if bytes.Compare(t.Largest, span.Start) < 0 || bytes.Compare(t.Smallest, span.End) >= 0 {
			tc.release(i)
			continue
		}
		c, tried := tc.open[i]
		if !tried {
			if c, err = tc.files.open(t.Name); err != nil {
				return nil, nil, err
			}
			tc.open[i] = c
		}
		if c == nil {
			continue
		}
		used := intersection(span, pebble.KeyRange{Start: t.Smallest, End: successor(t.Largest)})
		c.seek(used.Start, used.End)
		deletions = append(deletions, c.deletions.in(used)...)
		cursors = append(cursors, c)
	}
	return cursors, deletions, nil
}

func (tc *tableCache) release(i int) {
	if c := tc.open[i]; c != nil {
		c.close()
	}
	delete(tc.open, i)
}

func (tc *tableCache) close() {
	for i := range tc.open {
		tc.release(i)
	}
}
