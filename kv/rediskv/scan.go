package rediskv

import (
	"context"
	"fmt"
	"slices"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	// firstPage is how many entries a scan asks for at first, pageEntries how
	// many at most, and pageBytes is how large it wants its pages to be,
	// judged by those before.
	firstPage   = 16
	pageEntries = 512
	pageBytes   = 256 << 10
)

// Scan implements [kv.Scanner]. It asks for all keys of the partition when it
// begins, and for the entries in pages as it goes.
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

// scanning is a scan under way.
type scanning struct {
	store *Store
	hash  string // of the partition
	group int    // of the partition
	visit func(*kv.Entry) bool
}

// visitPage visits the entries of some keys, and returns how many bytes they
// have and whether the scan goes on.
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
			continue // it was purged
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
