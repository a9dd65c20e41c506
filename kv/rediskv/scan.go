package rediskv

import (
	"context"
	"fmt"
	"slices"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	// A scan fetches firstPage entries in its first page. It sizes each later page from the previous one,
	// aiming for pageBytes, with at most pageEntries entries.
	firstPage   = 16
	pageEntries = 512
	pageBytes   = 256 << 10
)

// Scan implements [kv.Scanner]. It first fetches all of the partition's keys, and then fetches their entries
// one page at a time.
func (s *Store) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	if partition < 0 || partition >= s.layout.partitions {
		return fmt.Errorf("scan: no partition %d among %d", partition, s.layout.partitions)
	}
	w := scanning{store: s, hash: s.layout.hash(partition), group: partition % len(s.layout.groups), visit: visit}
	var keys []string
	err := s.do(ctx, "scan", func(ctx context.Context) (err error) {
		keys, err = redis.Strings(s.client.do(ctx, "HKEYS", w.hash))
		if err == nil && len(keys) == 0 {
			err = s.checkGuard(ctx, w.group)
		}
		return err
	})
	if err != nil {
		return err
	}
	keys = slices.DeleteFunc(keys, func(key string) bool { return key < string(from) })
	slices.Sort(keys)
	for n := firstPage; len(keys) > 0; {
		n = min(n, len(keys))
		size, more, err := w.visitPage(ctx, keys[:n])
		if err != nil || !more {
			return err
		}
		keys = keys[n:]
		n = max(1, min(2*n, n*pageBytes/max(size, 1), pageEntries))
	}
	return nil
}

// scanning is the state of one call to Scan.
type scanning struct {
	store *Store
	hash  string // the Redis key of the partition's hash
	group int    // the partition's group
	visit func(*kv.Entry) bool
}

// visitPage fetches and visits the entries of keys. It returns their encoded size in bytes, and whether the
// scan should continue.
func (w *scanning) visitPage(ctx context.Context, keys []string) (size int, more bool, err error) {
	s := w.store
	var page []any
	err = s.do(ctx, "scan", func(ctx context.Context) (err error) {
		page, err = redis.Values(s.client.do(ctx, "HMGET", w.hash, redis.Args{}.AddFlat(keys)...))
		if err == nil && slices.Contains(page, nil) {
			err = s.checkGuard(ctx, w.group)
		}
		return err
	})
	if err != nil {
		return 0, false, err
	}
	for i, reply := range page {
		data, ok := reply.([]byte)
		if !ok {
			continue // The entry was purged after the keys were listed.
		}
		size += len(data)
		e, err := kv.ParseEntry(data)
		if err != nil {
			return 0, false, fmt.Errorf("scan: key %q: %w", keys[i], err)
		}
		e.Key = []byte(keys[i])
		if !w.visit(&e) {
			return size, false, nil
		}
	}
	return size, true, nil
}
