package pebblekv

import (
	"bytes"
	"cmp"
	"context"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/kv"
)

// An engine keeps all metadata in memory, so that it can write it again if its table is damaged. See also checkpoint.go.

var metaKeys = pebble.KeyRange{Start: []byte{prefixMeta}, End: []byte{prefixMeta + 1}}

// LoadMeta implements [kv.Metadata].
func (s *Store) LoadMeta(ctx context.Context, name string) (data []byte, err error) {
	err = s.readBesideClaims(ctx, func(e *engine) (err error) {
		data, err = e.loadMeta(name)
		return err
	})
	return data, err
}

func (e *engine) loadMeta(name string) ([]byte, error) {
	e.metaMu.RLock()
	defer e.metaMu.RUnlock()
	data, found := e.meta[name]
	if !found {
		return nil, cmp.Or(e.trusted(), kv.ErrNotFound)
	}
	return bytes.Clone(data), e.trusted()
}

// SaveMeta implements [kv.Metadata]. It always syncs, even if [Options].NoSync is set.
func (s *Store) SaveMeta(ctx context.Context, name string, data []byte) error {
	return s.useBesideClaims(ctx, func(e *engine) error { return e.saveMeta(name, data) })
}

func (e *engine) saveMeta(name string, data []byte) error {
	if err := e.writable(); err != nil {
		return err
	}
	e.metaMu.Lock()
	defer e.metaMu.Unlock()
	if err := e.db.Set(metaKey(name), data, pebble.Sync); err != nil {
		return e.mapError("save "+name, err)
	}
	e.meta[name] = bytes.Clone(data)
	return e.writable()
}

// readAllMeta returns the metadata in the database, by name.
func (e *engine) readAllMeta() (map[string][]byte, error) {
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: metaKeys.Start, UpperBound: metaKeys.End})
	if err != nil {
		return nil, e.mapError("read the metadata", err)
	}
	meta := map[string][]byte{}
	for ok := it.First(); ok; ok = it.Next() {
		meta[string(it.Key()[1:])] = bytes.Clone(it.Value())
	}
	if err := it.Close(); err != nil {
		return nil, e.mapError("read the metadata", err)
	}
	return meta, nil
}

// writeAllMeta saves metadata in one batch. metaMu is held.
func (e *engine) writeAllMeta(meta map[string][]byte) error {
	batch := e.db.NewBatch()
	for name, data := range meta {
		if err := batch.Set(metaKey(name), data, nil); err != nil {
			return e.mapError("write the metadata", err)
		}
	}
	if err := e.db.Apply(batch, pebble.Sync); err != nil {
		return e.mapError("write the metadata", err)
	}
	return e.trusted()
}
