package integrity

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/block/blockkind"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Table is a table that is open apart from its database, and so bypasses the block cache.
type Table struct {
	*sstable.Reader
	path   string
	file   vfs.File
	layout *sstable.Layout
	// Blocks lists the data blocks in the order of their keys.
	Blocks []Block
}

// Block is a data block. Its keys are above the Separator of the previous block, and not above its own.
type Block struct {
	block.Handle
	Separator []byte
}

// openTable reads the footer and the index of a table. It closes f after an error.
func openTable(f vfs.File, path string, opts sstable.ReaderOptions) (*Table, error) {
	readable, err := sstable.NewSimpleReadable(Checked(f, path, func(*ReadError) {}))
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	reader, err := sstable.NewReader(context.Background(), readable, opts)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	t := &Table{Reader: reader, path: path, file: f}
	if err := t.readIndex(); err != nil {
		return nil, errors.Join(err, reader.Close())
	}
	return t, nil
}

func (t *Table) readIndex() (err error) {
	t.layout, err = t.Layout()
	if err != nil {
		return err
	}
	if !t.layout.Format.BlockColumnar() {
		return fmt.Errorf("unexpected table format %s", t.layout.Format)
	}
	for _, handle := range t.layout.Index {
		if err := t.readIndexBlock(handle); err != nil {
			return err
		}
	}
	return nil
}

func (t *Table) readIndexBlock(handle block.Handle) error {
	noMetadata := func(*block.Metadata, []byte) error { return nil }
	data, err := t.BlockReader().Read(context.Background(), block.NoReadEnv, nil, handle, blockkind.SSTableIndex, noMetadata)
	if err != nil {
		return err
	}
	defer data.Release()
	var index colblk.IndexIter
	if err := index.Init(t.Comparer, data.BlockData(), block.NoTransforms); err != nil {
		return err
	}
	defer index.Close()
	for valid := index.First(); valid; valid = index.Next() {
		found, err := index.BlockHandleWithProperties()
		if err != nil {
			return err
		}
		t.Blocks = append(t.Blocks, Block{Handle: found.Handle, Separator: bytes.Clone(index.Separator())})
	}
	return nil
}
