package pebblekv

import (
	"cmp"
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/store/ability"
	"github.com/thunderdb/thunderdb/kv"
)

// Get implements [kv.Store]. If the key is being written, Get waits until that write has finished or ctx is
// done. It returns [kv.ErrUnavailable] if the disk has failed, and [kv.ErrCorrupt] if the data is damaged.
func (s *Store) Get(ctx context.Context, key, dst []byte) (entry kv.Entry, err error) {
	err = s.readBesideClaims(ctx, func(e *engine) (err error) {
		entry, err = e.get(ctx, key, dst)
		return err
	})
	return entry, err
}

var _ ability.CachedGetter = (*Store)(nil)

// GetCached returns a key's entry from the in-memory cache, with its value appended to dst[:0]. It never
// blocks. It returns false if the entry is not cached or is being written, so the key may still exist.
func (s *Store) GetCached(key, dst []byte) (kv.Entry, bool) {
	return s.getCached(key, dst, true)
}

// GetCachedVersion returns a key's cached entry without its Value, and never blocks. It hits more often than
// [Store.GetCached], because the cache holds many more versions than values.
func (s *Store) GetCachedVersion(key []byte) (kv.Entry, bool) {
	return s.getCached(key, nil, false)
}

func (s *Store) getCached(key, dst []byte, withValue bool) (kv.Entry, bool) {
	e := s.now.Load().engine
	if e == nil || !e.users.enter() {
		return kv.Entry{}, false
	}
	defer e.users.leave()
	return e.getCached(key, dst, withValue)
}

func (e *engine) getCached(key, dst []byte, withValue bool) (kv.Entry, bool) {
	room := scratches.Get().(*scratch)
	defer scratches.Put(room)
	cached, found := e.cachedHead(key, withValue, &room.row)
	if !found {
		return kv.Entry{}, false
	}
	if withValue {
		cached.Value = append(dst[:0], cached.Value...)
	} else {
		cached.Value = nil
	}
	return cached.Entry, true
}

// cachedHead returns a key's cached entry, unless the key is being written. The value must not be modified, and may
// be missing unless withValue is set.
func (e *engine) cachedHead(key []byte, withValue bool, buffer *[maxRow]byte) (cached head, found bool) {
	parts := &e.stripes[e.stripe(key)].parts
	if !parts.TryAcquire(1) {
		return head{}, false
	}
	defer parts.Release(1)
	if e.gate.CheckKey(context.Background(), key) != nil {
		return head{}, false
	}
	if c := e.claims.find(key); c != nil {
		cached = c.head
		cached.Key = key
		return cached, e.trusted() == nil
	}
	if withValue {
		cached, found = e.cached.entry(key, buffer)
	} else {
		cached, found = e.cached.head(key, buffer)
	}
	if found {
		e.cached.lookups.countHit()
	}
	return cached, found && e.trusted() == nil
}

func (e *engine) get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	room := scratches.Get().(*scratch)
	defer scratches.Put(room)
	parts, err := e.readLock(ctx, key)
	if err != nil {
		return kv.Entry{}, err
	}
	defer parts.Release(1)
	if err := e.gate.CheckKey(ctx, key); err != nil {
		return kv.Entry{}, err
	}
	if c := e.claims.find(key); c != nil {
		return e.copyOut(c.entryFor(key), dst)
	}
	if cached, found := e.cached.entry(key, &room.row); found {
		e.cached.lookups.countHit()
		return e.copyOut(cached.Entry, dst)
	}
	if e.cached.absent.has(key) {
		e.cached.lookups.countHit()
		return kv.Entry{}, cmp.Or(e.trusted(), kv.ErrNotFound)
	}
	expected := e.largeReads.Expected(key)
	if err := e.largeReads.Enter(ctx, expected); err != nil {
		return kv.Entry{}, err
	}
	defer e.largeReads.Leave(expected)
	room.key = appendEntryKey(room.key[:0], kv.Partition(key, e.partitions), key)
	e.cached.lookups.misses.Add(1)
	data, closer, err := e.lookUpForRead(room.key, &room.row)
	if errors.Is(err, pebble.ErrNotFound) {
		e.cached.absent.add(key)
		return kv.Entry{}, cmp.Or(e.trusted(), kv.ErrNotFound)
	}
	if err != nil {
		return kv.Entry{}, e.mapError("get", err)
	}
	defer closer.Close()
	e.largeReads.Record(key, len(data))
	entry, err := kv.ParseEntry(data)
	if err != nil {
		return kv.Entry{}, e.corrupt(err)
	}
	entry.Key = key
	e.cached.put(&entry, data, &room.row)
	return e.copyOut(entry, dst)
}

// copyOut returns an entry with its value appended to dst[:0], unless the disk has failed.
func (e *engine) copyOut(entry kv.Entry, dst []byte) (kv.Entry, error) {
	if err := e.trusted(); err != nil {
		return kv.Entry{}, err
	}
	entry.Value = append(dst[:0], entry.Value...)
	return entry, nil
}
