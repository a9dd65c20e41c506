package txn

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
)

// slowStore takes a millisecond for each write, and stores nothing.
type slowStore struct{ mapStore }

func (*slowStore) DoAll(_ context.Context, ops []kv.Op) []kv.Result {
	time.Sleep(time.Duration(len(ops)) * time.Millisecond)
	return make([]kv.Result, len(ops))
}

// awaitWriter is the part of an executor's loop that serves write-backs. It runs while a condition holds.
func awaitWriter(ctx context.Context, w *journal.Writer, waits func(*journal.Writer) bool) {
	for w.StartIfUrgent(ctx); waits(w); w.StartIfUrgent(ctx) {
		select {
		case p := <-w.Progressed():
			w.Advance(p)
		case wb := <-w.Finished():
			w.Finish(wb)
		}
	}
}

func TestWritersWaitForOnlyAPartOfACheckpoint(t *testing.T) {
	t.Parallel()
	const commits, pagesPerCommit, cacheBytes = 200, 100, 16 << 20
	for name, test := range map[string]struct {
		waits                  func(*journal.Writer) bool
		pageBytes, recordBytes int
	}{
		"large commits fill the journal": {(*journal.Writer).Busy, 1, 1 << 20},
		"large commits fill the cache":   {(*journal.Writer).Busy, 3 << 10, 1},
		"small commits fill the journal": {(*journal.Writer).Behind, 1, 1 << 20},
		"small commits fill the cache":   {(*journal.Writer).Behind, 3 << 10, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := New(Config{Cache: cacheBytes})
			l.Attach(new(slowStore))
			e := newExecutor(l.endpoints.of(0), &format.Head{Epoch: 1})
			defer e.helpers.Wait()
			value := make([]byte, test.pageBytes)
			for tree := range collection.TreeID(commits) {
				began := time.Now()
				awaitWriter(t.Context(), e.writer, test.waits)
				if waited := time.Since(began); waited > time.Second {
					t.Fatalf("%s: commit %d waited for %v", name, tree, waited)
				}
				logged := int(e.journal.Seq-e.journal.PagesThrough) * test.recordBytes
				if logged > e.space.MaxLog()*3/2 || e.cache.DirtyBytes > cacheBytes {
					t.Fatalf("%s: %d bytes are logged, and %d are dirty", name, logged, e.cache.DirtyBytes)
				}
				e.journal.Seq++
				e.journal.Logged += test.recordBytes
				for id := range collection.PageID(pagesPerCommit) {
					entry := kv.Entry{Key: format.PageKey(nil, tree+1, id+1), Value: value}
					e.cache.AddPage(&cache.Page{Slot: cache.Slot{Entry: entry, Seq: e.journal.Seq, Dirty: true}})
				}
			}
			e.cache.Check()
		})
	}
}
