package memorykv

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
)

// Each time Scan locks a shard, it copies up to scanEntries entries, and stops early once their
// values reach scanBytes.
const (
	scanEntries = 64
	scanBytes   = 64 << 10
)

// Scan implements [kv.Scanner]. It first copies and sorts all of the partition's keys that are >= from, which
// costs time and memory even if visit stops early. It then reads the entries as it goes. If ctx is canceled,
// it stops and returns ctx's error.
func (m *Store) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	return m.ScanRange(ctx, partition, from, nil, visit)
}

var _ kv.RangeScanner = (*Store)(nil)

// ScanRange implements [kv.RangeScanner].
func (m *Store) ScanRange(ctx context.Context, partition int, from, end []byte, visit func(*kv.Entry) bool) error {
	if partition < 0 || partition >= m.partitions {
		return fmt.Errorf("scan: no partition %d among %d", partition, m.partitions)
	}
	keys, err := m.keys(partition, from, end)
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		return nil
	}
	page := scanPages.Get().(*scanPage)
	defer page.free()
	for len(keys) > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		n, err := m.readPage(partition, keys, page)
		if err != nil {
			return err
		}
		keys = keys[n:]
		for i := range page.entries {
			if !visit(&page.entries[i]) {
				return nil
			}
		}
	}
	return nil
}

// keys returns copies of the partition's keys in a range, sorted.
func (m *Store) keys(partition int, from, end []byte) ([][]byte, error) {
	shard, table := m.locate(partition)
	s := &m.shards[shard]
	s.mu.RLock()
	if s.closed {
		s.mu.RUnlock()
		return nil, kv.ErrClosed
	}
	t := &s.tables[table]
	var keys [][]byte
	if len(end) == 0 {
		keys = make([][]byte, 0, t.used)
	}
	var room []byte // the buffer that keys are copied into
	buckets := t.buckets()
	for i := range len(buckets) * len(bucket{}) {
		sl := buckets[i/len(bucket{})][i%len(bucket{})]
		if sl == 0 {
			continue
		}
		key, _ := takeBytes(s.arena.at(sl.loc())[1:])
		if bytes.Compare(key, from) < 0 || !kv.Before(key, end) {
			continue
		}
		if cap(room)-len(room) < len(key) {
			room = make([]byte, 0, max(min(2*cap(room)+256, 16<<10), len(key)))
		}
		start := len(room)
		room = append(room, key...)
		keys = append(keys, room[start:len(room):len(room)])
	}
	s.mu.RUnlock()
	slices.SortFunc(keys, bytes.Compare)
	return keys, nil
}

// scanPage holds entries that were copied out of the store. Its buffers are reused across pages and scans.
// Otherwise a listing, which scans every partition, would create as much garbage as the store has data.
type scanPage struct {
	entries []kv.Entry
	values  []byte
}

var scanPages = sync.Pool{New: func() any { return new(scanPage) }}

func (p *scanPage) free() {
	clear(p.entries)
	scanPages.Put(p)
}

// readPage fills page with the entries for a prefix of keys, skipping keys that no longer exist. It returns
// the number of keys consumed, which is at least one.
func (m *Store) readPage(partition int, keys [][]byte, page *scanPage) (int, error) {
	shard, table := m.locate(partition)
	s := &m.shards[shard]
	page.entries = page.entries[:0]
	page.values = page.values[:0]
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		return 0, kv.ErrClosed
	}
	t := &s.tables[table]
	n := 0
	for ; n < min(len(keys), scanEntries) && len(page.values) < scanBytes; n++ {
		sl := t.find(&s.arena, m.place(keys[n]).tag, keys[n])
		if sl == nil {
			continue
		}
		start := len(page.values)
		var e kv.Entry
		m.dict.read(s.arena.at(sl.loc()), keys[n], page.values, &e)
		page.values = e.Value
		e.Value = e.Value[start:len(e.Value):len(e.Value)]
		page.entries = append(page.entries, e)
	}
	return n, nil
}
