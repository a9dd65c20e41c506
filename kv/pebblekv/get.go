package pebblekv

import (
	"cmp"
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/kv"
)

// Get implements [kv.Store]. A key that is just being written is waited for as long as
// ctx allows. An ErrUnavailable says that the disk failed, and an ErrCorrupt what is damaged.
func (s *Store) Get(ctx context.Context, key, dst []byte) (entry kv.Entry, err error) {
	err = s.read(ctx, func(e *engine) (err error) {
		entry, err = e.get(ctx, key, dst)
		return err
	})
	return entry, err
}

// GetCached is Get for a recently used entry, and never waits. It returns false if the entry is not
// in the row cache or is being written; the key may still exist.
func (s *Store) GetCached(key, dst []byte) (kv.Entry, bool) {
	e := s.now.Load().engine
	if e == nil || !e.users.enter() {
		return kv.Entry{}, false
	}
	defer e.users.leave()
	parts := &e.stripes[e.stripe(key)].parts
	if !parts.TryAcquire(1) {
		return kv.Entry{}, false
	}
	defer parts.Release(1)
	room := scratches.Get().(*scratch)
	defer scratches.Put(room)
	room.key = appendEntryKey(room.key[:0], kv.Partition(key, e.partitions), key)
	row, found := e.rows.get(room.key, &room.row)
	if !found {
		return kv.Entry{}, false
	}
	entry, err := e.entryOf(key, row, dst)
	return entry, err == nil
}

func (e *engine) get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	room := scratches.Get().(*scratch)
	defer scratches.Put(room)
	room.key = appendEntryKey(room.key[:0], kv.Partition(key, e.partitions), key)
	parts, err := e.readLock(ctx, key)
	if err != nil {
		return kv.Entry{}, err
	}
	defer parts.Release(1)
	if row, found := e.rows.get(room.key, &room.row); found {
		return e.entryOf(key, row, dst)
	}
	expected := e.largeReads.Expected(key)
	if err := e.largeReads.Enter(ctx, expected); err != nil {
		return kv.Entry{}, err
	}
	defer e.largeReads.Leave(expected)
	data, closer, err := e.db.Get(room.key)
	if errors.Is(err, pebble.ErrNotFound) {
		return kv.Entry{}, cmp.Or(e.trusted(), kv.ErrNotFound)
	}
	if err != nil {
		return kv.Entry{}, e.mapError("get", err)
	}
	defer closer.Close()
	e.largeReads.Record(key, len(data))
	e.rows.put(room.key, data)
	return e.entryOf(key, data, dst)
}

// entryOf decodes what was found under a key. The value is appended to dst[:0].
func (e *engine) entryOf(key, data, dst []byte) (kv.Entry, error) {
	entry, err := kv.ParseEntry(data)
	if err != nil {
		return kv.Entry{}, e.corrupt(err)
	}
	if err := e.trusted(); err != nil {
		return kv.Entry{}, err
	}
	entry.Key = key
	entry.Value = append(dst[:0], entry.Value...)
	return entry, nil
}
