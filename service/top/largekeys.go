package top

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/storescan"
	"github.com/thunderdb/thunderdb/kv"
)

// The code in largekeys*.go finds the largest keys in a node's own store.
//
// Candidates come from two sources: the recent writes of large values, and a paced scan of the store that
// runs only while somebody asks. Their sizes are hints. Each key is read again before it is reported, so
// deletions, expiry, eviction and flushes need no bookkeeping.
//
// Memcached cannot be scanned, so there it finds only the keys that were recently written.

// stepTimeout is how long Largest waits for the scan, and then for its reads.
const stepTimeout = 100 * time.Millisecond

// Substrate is the node's own state; see [node.Substrate].
type Substrate interface {
	Peek(ctx context.Context, key []byte) (kv.Entry, error)
	Now() int64
}

// LargeKeys is one node's part. It is safe for concurrent use.
type LargeKeys struct {
	local  Substrate
	recent recentWrites
	scan   scan
}

// NewLargeKeys returns the tracker of a store. Unless that is a [kv.Scanner], it only finds recent writes.
func NewLargeKeys(local Substrate, store kv.Store, partitions int) *LargeKeys {
	scannable, _ := store.(kv.Scanner)
	return &LargeKeys{local: local, scan: scan{
		local:      local,
		store:      scannable,
		partitions: partitions,
		wake:       make(chan struct{}, 1),
		scanner:    storescan.Scanner{OneIn: scanOneIn, Burst: scanBurst},
	}}
}

// Observe tells the tracker of writes to the store; see node.Node.ObserveStore.
func (t *LargeKeys) Observe(entries []kv.Entry) {
	for i := range entries {
		if e := &entries[i]; len(e.Value) >= minLargeKeyBytes || collection.IsStub(e.Value) {
			t.recent.add(e)
		}
	}
}

// Run scans the store on demand, until ctx is cancelled.
func (t *LargeKeys) Run(ctx context.Context) error {
	t.scan.run(ctx)
	return nil
}

// Largest returns up to limit keys of any database that start with prefix and have at least minLargeKeyBytes, the largest
// first, and the share of the store that has been scanned for that prefix. It returns within about 200 ms, with
// fewer keys if the store is too slow. Elements is 0 if counting needs the key's pages; see [Lengths].
func (t *LargeKeys) Largest(ctx context.Context, prefix []byte, limit int) (keys []client.LargeKey, scanned float64) {
	search, scanned := t.scan.await(ctx, string(prefix))

	var mu sync.Mutex // guards found
	var found []client.LargeKey
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	go func() { // a read from a stuck disk ignores ctx
		defer cancel()
		for _, c := range t.candidates(search) {
			if ctx.Err() != nil {
				return
			}
			tooSmall := len(found) >= limit && (limit <= 0 || c.size <= found[limit-1].Bytes)
			if tooSmall {
				return
			}
			if key, ok := t.verify(ctx, search, c); ok {
				mu.Lock()
				found = insertBySize(found, key, func(k client.LargeKey) int64 { return k.Bytes })
				mu.Unlock()
			}
		}
	}()
	<-ctx.Done()
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(found[:max(0, min(limit, len(found)))]), scanned
}

// candidates returns each key that may be among a search's largest once, by descending size.
func (t *LargeKeys) candidates(s *search) []candidate {
	all := append(t.recent.within(s.prefix), s.ranking.all()...)
	slices.SortFunc(all, compareCandidates)
	seen := map[string]bool{}
	return slices.DeleteFunc(all, func(c candidate) bool {
		duplicate := seen[c.key]
		seen[c.key] = true
		return duplicate
	})
}

// verify reads a candidate, corrects the hints about it, and reports whether it is still a large key.
func (t *LargeKeys) verify(ctx context.Context, s *search, c candidate) (client.LargeKey, bool) {
	stored, err := t.local.Peek(ctx, []byte(c.key))
	if err != nil && !errors.Is(err, kv.ErrNotFound) { // the node reports the faults of its store
		return client.LargeKey{}, false
	}
	e := visible(&stored)
	size := sizeOf(&stored)
	now := t.local.Now()
	if err != nil || !e.Live(now) || size < minLargeKeyBytes {
		t.recent.forget(c)
		s.ranking.remove(c.key)
		return client.LargeKey{}, false
	}
	if size != c.size {
		t.recent.forget(c)
		s.ranking.remove(c.key)
	}
	s.ranking.offer([]byte(c.key), size)

	db, name := namespace.Split([]byte(c.key))
	typ := collection.TypeOf(e.ContentType)
	key := client.LargeKey{KeyName: client.KeyName{DB: int(db), KeyB64: name}, Type: typ.String(), Bytes: size}
	if utf8.Valid(name) {
		key.Key = string(name)
		key.KeyB64 = nil
	}
	if typ != collection.String {
		key.Elements = int64(storedLength(&e, now))
	}
	return key, true
}

// visible returns a stored entry as clients see it.
func visible(stored *kv.Entry) kv.Entry {
	if c, claimed := claim.Parse(stored); claimed {
		return c.Entry
	}
	e := *stored
	claim.Unwrap(&e)
	return e
}

// sizeOf returns the bytes of a stored entry's value, including its pages.
func sizeOf(stored *kv.Entry) int64 {
	if collection.IsStub(stored.Value) {
		if e := visible(stored); collection.TreeOf(&e) != 0 {
			if _, size, err := collection.Stat(collection.TypeOf(e.ContentType), e.Value); err == nil {
				return int64(size)
			}
		}
	}
	return int64(len(stored.Value))
}
