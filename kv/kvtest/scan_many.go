package kvtest

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// crowded returns a store with many entries in partition 0, and those entries in key order. Every
// tenth is a tombstone.
func (s *suite) crowded(t *testing.T) (kv.Store, []kv.Entry) {
	t.Helper()
	store := s.opened(t)
	var entries []kv.Entry
	for i, k := range s.together(many) {
		e := write(k, i)
		if i%10 == 0 {
			e = deletion(k, i)
		}
		entries = append(entries, e)
	}
	applyAll(t, store, entries)
	return store, entries
}

// testScanMany scans a partition that is too large for one of a store's pages, with various starting
// keys and limits.
func (s *suite) testScanMany(t *testing.T) {
	store, entries := s.crowded(t)
	for _, from := range []int{0, 99, 1000, many - 1} {
		for _, limit := range []int{1, 65, 256, 1001, many + 1} {
			found := s.scan(t, store.(kv.Scanner), 0, entries[from].Key, limit)
			want := entries[from:min(from+limit, many)]
			if len(found) != len(want) {
				t.Fatalf("Scan from number %d of %d visited %d, want %d", from, many, len(found), len(want))
			}
			for i := range want {
				if !same(&found[i], &want[i]) {
					t.Fatalf("Scan visited %s, want %s", describe(&found[i]), describe(&want[i]))
				}
			}
		}
	}
}

// testScanAmongWriters scans while other goroutines repeatedly overwrite or delete all keys, and insert new
// keys between them. Each scan must visit each original key once, in order. The entry must be one that was
// really written, and no older than the one stored when the scan began.
func (s *suite) testScanAmongWriters(t *testing.T) {
	store := s.opened(t)
	var old, fresh [][]byte
	var first []kv.Entry
	for i, k := range s.together(1200) {
		if i%2 == 0 {
			old = append(old, k)
			first = append(first, write(k, 0))
		} else {
			fresh = append(fresh, k)
		}
	}
	applyAll(t, store, first)
	var rounds atomic.Int64 // completed rounds of overwriting all keys in old
	done := make(chan struct{})
	var group sync.WaitGroup
	group.Go(func() {
		for n := 1; writeRound(t, store, old, n, 50, done); n++ {
			rounds.Store(int64(n))
		}
	})
	group.Go(func() {
		for n := 1; writeRound(t, store, fresh, n, 3, done); n++ {
		}
	})
	needsMore := func(scans int) bool { return scans < 10 || (rounds.Load() < 5 && scans < 1000) }
	for n := 0; needsMore(n) && !t.Failed(); n++ {
		since := int(rounds.Load())
		var visited []kv.Entry
		err := store.(kv.Scanner).Scan(context.Background(), 0, nil, func(e *kv.Entry) bool {
			visited = append(visited, clone(e))
			return true
		})
		if err != nil {
			t.Error(err)
		}
		checkVisited(t, visited, old)
		if err := checkSince(visited, old, since); err != nil {
			t.Error(err)
		}
	}
	close(done)
	group.Wait()
}

// writeRound writes version at(n) of all keys, in batches of the given size. It writes tombstones if n is a
// multiple of 3. It returns false if it stops early, because done is closed or a write fails.
func writeRound(t *testing.T, store kv.Store, keys [][]byte, n, size int, done <-chan struct{}) bool {
	for from := 0; from < len(keys); from += size {
		if pollDone(done) {
			return false
		}
		var batch []kv.Entry
		for _, k := range keys[from:min(from+size, len(keys))] {
			e := write(k, n)
			if n%3 == 0 {
				e = deletion(k, n)
			}
			batch = append(batch, e)
		}
		if err := store.Apply(context.Background(), batch, nil); err != nil {
			t.Error(err)
			return false
		}
	}
	return true
}

// checkSince returns an error if a key in old was visited with a version older than at(number).
func checkSince(visited []kv.Entry, old [][]byte, number int) error {
	mine := map[string]bool{}
	for _, k := range old {
		mine[string(k)] = true
	}
	for i := range visited {
		if e := &visited[i]; mine[string(e.Key)] && e.Version.Compare(at(number)) < 0 {
			return fmt.Errorf("visited %s, though version %v was there before", describe(e), at(number))
		}
	}
	return nil
}

// testScanCancelled cancels a scan's context before the scan, and at various points during it. The scan must
// either return an error or visit all entries.
func (s *suite) testScanCancelled(t *testing.T) {
	store, entries := s.crowded(t)
	for _, last := range []int{0, 1, 300, 1050, many - 1, many} {
		ctx, cancel := context.WithCancel(context.Background())
		if last == 0 {
			cancel()
		}
		visited := 0
		err := store.(kv.Scanner).Scan(ctx, 0, nil, func(*kv.Entry) bool {
			visited++
			if visited == last {
				cancel()
			}
			return true
		})
		cancel()
		if isMisleading(err) || (err == nil && visited != many) {
			t.Errorf("a scan that was cancelled when it had visited %d visited %d of %d: %v", last, visited, many, err)
		}
		if found := s.scan(t, store.(kv.Scanner), 0, nil, many+1); len(found) != len(entries) {
			t.Errorf("the scan after one that was cancelled visited %d, want %d", len(found), len(entries))
		}
	}
}

// testScanDuringClose closes a store during a scan, while the visitor keeps calling Get. The scan must either
// return ErrClosed or visit all entries.
func (s *suite) testScanDuringClose(t *testing.T) {
	for _, last := range []int{1, 1000, many - 10} {
		store, entries := s.crowded(t)
		var closing sync.WaitGroup
		visited := 0
		var unexpected error
		err := store.(kv.Scanner).Scan(context.Background(), 0, nil, func(*kv.Entry) bool {
			visited++
			if visited == last {
				begun := make(chan struct{})
				closing.Go(func() {
					close(begun)
					if err := store.Close(); err != nil {
						t.Errorf("Close: %v", err)
					}
				})
				<-begun
				unexpected = awaitClosed(store, entries[1].Key, s.effort(5000, 500))
			}
			return true
		})
		closing.Wait()
		if unexpected != nil {
			t.Errorf("Get while the store was being closed: %v", unexpected)
		}
		if !errors.Is(err, kv.ErrClosed) && (err != nil || visited != many) {
			t.Errorf("a scan that met Close when it had visited %d visited %d of %d: %v", last, visited, many, err)
		}
	}
}

// awaitClosed reads k until Get returns ErrClosed, and returns any other error. It gives up after the given
// number of reads, because Close may be waiting for the caller's scan to finish.
func awaitClosed(store kv.Store, k []byte, times int) error {
	for range times {
		if _, err := store.Get(context.Background(), k, nil); errors.Is(err, kv.ErrClosed) {
			return nil
		} else if err != nil {
			return err
		}
		runtime.Gosched()
	}
	return nil
}
