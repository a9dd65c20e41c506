package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	entryBucket = "entries" // It maps the result of rowKey to that of kv.AppendEntry.
	metaBucket  = "meta"
	// pageBytes is how much Scan reads in one transaction.
	pageBytes = 32 << 10
)

// store keeps a node's data in one bbolt file.
type store struct {
	db     *bolt.DB
	closed atomic.Bool
}

var _ interface {
	kv.Store
	kv.Metadata
	kv.Purger
	kv.Scanner
	kv.Durable
} = (*store)(nil)

// openStore opens or creates the file. bbolt locks it, which keeps a second node out.
func openStore(path string) (kv.Store, error) {
	db, err := bolt.Open(path, 0o600, &bolt.Options{Timeout: time.Second})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("%s is in use by another process", path)
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		if _, err := tx.CreateBucketIfNotExists([]byte(entryBucket)); err != nil {
			return err
		}
		_, err := tx.CreateBucketIfNotExists([]byte(metaBucket))
		return err
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("initialize %s: %w", path, err), db.Close())
	}
	return &store{db: db}, nil
}

// Durable implements [kv.Durable]. bbolt syncs every commit to disk.
func (*store) Durable() bool { return true }

// Close implements [kv.Store].
func (s *store) Close() error {
	if s.closed.Swap(true) {
		return kv.ErrClosed
	}
	return s.db.Close()
}

// Get implements [kv.Store].
func (s *store) Get(_ context.Context, key, dst []byte) (e kv.Entry, err error) {
	err = s.view(entryBucket, func(b *bolt.Bucket) (err error) {
		if e, err = readEntry(b, key); err != nil {
			return err
		}
		e.Key = key
		e.Value = append(dst[:0], e.Value...)
		return nil
	})
	return e, err
}

// Apply implements [kv.Store]. The transaction makes each comparison atomic with its write.
func (s *store) Apply(_ context.Context, entries []kv.Entry, done []kv.Applied) error {
	err := s.update(entryBucket, func(b *bolt.Bucket) error {
		for i := range entries {
			applied, err := applyEntry(b, &entries[i])
			if err != nil {
				return err
			}
			if done != nil {
				done[i] = applied
			}
		}
		return nil
	})
	if err != nil {
		clear(done) // The transaction was rolled back.
	}
	return err
}

// applyEntry stores e if it supersedes the key's current entry.
func applyEntry(b *bolt.Bucket, e *kv.Entry) (kv.Applied, error) {
	old, err := readEntry(b, e.Key)
	switch {
	case errors.Is(err, kv.ErrNotFound):
	case err != nil:
		return kv.Applied{}, err
	case !e.Supersedes(&old):
		return kv.Applied{Was: old.Version, Held: old.Version}, nil
	}
	err = b.Put(rowKey(e.Key), kv.AppendEntry(nil, e))
	return kv.Applied{Was: old.Version, Held: e.Version}, err
}

// Purge implements [kv.Purger].
func (s *store) Purge(_ context.Context, refs []kv.Ref, purged []bool) error {
	err := s.update(entryBucket, func(b *bolt.Bucket) error {
		for i, ref := range refs {
			removed, err := purgeEntry(b, ref)
			if err != nil {
				return err
			}
			if purged != nil {
				purged[i] = removed
			}
		}
		return nil
	})
	if err != nil {
		clear(purged) // The transaction was rolled back.
	}
	return err
}

// purgeEntry removes a key's entry if it has exactly the given version.
func purgeEntry(b *bolt.Bucket, ref kv.Ref) (removed bool, err error) {
	e, err := readEntry(b, ref.Key)
	if errors.Is(err, kv.ErrNotFound) {
		return false, nil
	}
	if err != nil || e.Version != ref.Version {
		return false, err
	}
	return true, b.Delete(rowKey(ref.Key))
}

// Scan implements [kv.Scanner]. It calls visit between transactions, because visit may write, and a write that
// grows the file waits for all readers.
func (s *store) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	for ctx.Err() == nil {
		page, err := s.readPage(partition, from)
		if err != nil || len(page) == 0 {
			return err
		}
		from = append(bytes.Clone(page[len(page)-1].Key), 0) // This is the next possible key.
		for i := range page {
			if !visit(&page[i]) {
				return nil
			}
		}
	}
	return ctx.Err()
}

// readPage returns copies of a partition's first entries at or after from.
func (s *store) readPage(partition int, from []byte) (page []kv.Entry, err error) {
	prefix := rowPrefix(partition)
	err = s.view(entryBucket, func(b *bolt.Bucket) error {
		cursor := b.Cursor()
		row, data := cursor.Seek(append(rowPrefix(partition), from...))
		size := 0
		for bytes.HasPrefix(row, prefix) && size < pageBytes {
			e, err := kv.ParseEntry(bytes.Clone(data))
			if err != nil {
				return err
			}
			e.Key = bytes.Clone(row[len(prefix):])
			page = append(page, e)
			size += len(row) + len(data)
			row, data = cursor.Next()
		}
		return nil
	})
	return page, err
}

// LoadMeta implements [kv.Metadata].
func (s *store) LoadMeta(_ context.Context, name string) (data []byte, err error) {
	err = s.view(metaBucket, func(b *bolt.Bucket) error {
		data = bytes.Clone(b.Get([]byte(name)))
		if data == nil {
			return kv.ErrNotFound
		}
		return nil
	})
	return data, err
}

// SaveMeta implements [kv.Metadata].
func (s *store) SaveMeta(_ context.Context, name string, data []byte) error {
	return s.update(metaBucket, func(b *bolt.Bucket) error { return b.Put([]byte(name), data) })
}

// rowKey puts a key's partition in front of it, so that each partition is one sorted range.
func rowKey(key []byte) []byte {
	return append(rowPrefix(kv.Partition(key, kv.DefaultPartitions)), key...)
}

func rowPrefix(partition int) []byte { return binary.BigEndian.AppendUint16(nil, uint16(partition)) }

// readEntry returns an entry without its key. The value is valid only until the transaction ends.
func readEntry(b *bolt.Bucket, key []byte) (kv.Entry, error) {
	data := b.Get(rowKey(key))
	if data == nil {
		return kv.Entry{}, kv.ErrNotFound
	}
	return kv.ParseEntry(data)
}

func (s *store) view(bucket string, read func(*bolt.Bucket) error) error {
	return storeError(s.db.View(func(tx *bolt.Tx) error { return read(tx.Bucket([]byte(bucket))) }))
}

func (s *store) update(bucket string, write func(*bolt.Bucket) error) error {
	return storeError(s.db.Update(func(tx *bolt.Tx) error { return write(tx.Bucket([]byte(bucket))) }))
}

// storeError maps a transaction's error to those of package kv.
func storeError(err error) error {
	switch {
	case err == nil, errors.Is(err, kv.ErrNotFound), errors.Is(err, kv.ErrCorrupt):
		return err
	case errors.Is(err, bolterrors.ErrDatabaseNotOpen):
		return kv.ErrClosed
	case errors.Is(err, syscall.ENOSPC):
		return fmt.Errorf("%w: %w", kv.ErrFull, err)
	}
	return fmt.Errorf("%w: %w", kv.ErrUnavailable, err)
}
