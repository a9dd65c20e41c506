package journal

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// pagesAtOnce keeps the steps small, because a commit waits behind whatever its replicas are writing.
const pagesAtOnce = 64

// scope says what a write-back covers.
type scope uint8

const (
	keysOnly scope = iota
	// checkpoint covers all keys and pages.
	checkpoint
	// leavingTrees covers only the trees that go to other journals.
	leavingTrees
)

// WriteBack is the writes that store the commits up to a seq.
type WriteBack struct {
	scope   scope
	through uint64
	// hasCommits is unset if the journal has nothing to write back, so that the writes only release claims.
	hasCommits bool
	// planned is the time of the plan, in Unix milliseconds.
	planned int64
	// logged and grown are the counts of the journal and of the space estimate at that time.
	logged, grown int

	keys  []keyWrite
	pages []pageWrite
	// leaving is how many of the last pages are headers that hand trees off. They are stored after all others.
	leaving int

	// ops and results have one element for each key, and then one for each page.
	ops     []kv.Op
	results []kv.Result
	err     error

	// progressed, unless it is nil, has the newest progress that the executor has not taken yet.
	progressed chan Progress
	// pagesApplied counts the pages whose results the executor has applied to its cache.
	pagesApplied int
}

// Progress has the results of a write-back so far.
type Progress []kv.Result

// keyWrite is a key's state at the time of the plan.
type keyWrite struct {
	key      *cache.Key
	seq      uint64
	releases bool
}

// pageWrite is a page's state at the time of the plan.
type pageWrite struct {
	page *cache.Page
	seq  uint64
}

func (wb *WriteBack) headers() []pageWrite { return wb.pages[len(wb.pages)-wb.leaving:] }

// plan returns the next write-back, and starts to release the claims that release selects. It drops the unclaimed
// keys from the cache.
func (w *Writer) plan(withPages bool, release func(*cache.Key) bool) *WriteBack {
	c := w.cfg.Cache
	wb := &WriteBack{
		scope:   keysOnly,
		through: w.cfg.Journal.Seq,
		planned: w.cfg.Now(),
		logged:  w.cfg.Journal.Logged,
		grown:   w.cfg.Space.Grown,
	}
	wb.hasCommits = w.cfg.Journal.LastWrite > w.cfg.Journal.KeysThrough || c.DirtyBytes > 0
	if withPages || c.DirtyBytes == 0 {
		wb.scope = checkpoint
	}
	c.KeyBytes = 0
	c.KeptBytes = 0
	var due []*cache.Key
	for name, k := range c.Keys {
		if !k.Claimed() && !w.cfg.Pinned(name) {
			c.DropKey(k)
			continue
		}
		if k.State() == cache.Held && release(k) {
			k.Release()
		}
		if k.Leaving() || k.Dirty {
			due = append(due, k)
		}
		k.Uses = 0
		k.Pinned = false
		c.KeptBytes += k.Size()
	}
	storage.GroupByPartition(w.cfg.Store, due, (*cache.Key).StoredKey)
	for _, k := range due {
		wb.addKey(k)
	}
	if withPages && c.DirtyBytes > 0 {
		w.addPages(wb, func(*cache.Page) bool { return true })
	}
	return wb
}

// planLeavingTrees returns the write-back of the trees that other journals are waiting for.
func (w *Writer) planLeavingTrees() *WriteBack {
	trees := map[collection.TreeID]bool{}
	for _, p := range w.cfg.Cache.Pages {
		if p.Dirty && format.Leaves(&p.Entry, w.cfg.Journal.Number()) {
			trees[p.Tree()] = true
		}
	}
	wb := &WriteBack{scope: leavingTrees, hasCommits: true}
	w.addPages(wb, func(p *cache.Page) bool { return trees[p.Tree()] })
	return wb
}

// addPages completes a write-back with the dirty pages that are selected, which must be whole trees.
func (w *Writer) addPages(wb *WriteBack, selected func(*cache.Page) bool) {
	var headers []*cache.Page
	for _, p := range w.cfg.Cache.Pages {
		switch {
		case !p.Dirty || !selected(p):
		case format.Leaves(&p.Entry, w.cfg.Journal.Number()):
			headers = append(headers, p)
		default:
			wb.addPage(p)
		}
	}
	for _, p := range headers {
		wb.addPage(p)
	}
	wb.leaving = len(headers)
}

func (wb *WriteBack) addKey(k *cache.Key) {
	wb.keys = append(wb.keys, keyWrite{key: k, seq: k.Seq, releases: k.Leaving()})
	wb.ops = append(wb.ops, k.WriteBackOp())
}

func (wb *WriteBack) addPage(p *cache.Page) {
	wb.pages = append(wb.pages, pageWrite{page: p, seq: p.Seq})
	wb.ops = append(wb.ops, storage.PageOp(&p.Entry, p.Seq))
}

// run performs the writes. It does not touch the cache, so any goroutine may call it.
func (wb *WriteBack) run(ctx context.Context, store *storage.Store) {
	if len(wb.ops) == 0 {
		return
	}
	store.Before(storage.StepWriteBack)
	err := wb.writeUpTo(ctx, store, len(wb.ops)-wb.leaving)
	if err == nil && wb.leaving > 0 {
		store.Before(storage.StepHandOff)
		err = wb.writeUpTo(ctx, store, len(wb.ops))
	}
	if err != nil {
		wb.skipUpTo(len(wb.ops), err)
		wb.err = wb.failure(err)
	}
}

// failure returns the write-back's error for that of a write.
func (wb *WriteBack) failure(err error) error {
	if wb.hasCommits {
		return fmt.Errorf("%w: %w", format.ErrWriteBack, err)
	}
	return fmt.Errorf("release the keys that transactions have claimed: %w", err)
}

// writeUpTo performs the remaining operations before an index, and returns the first error.
func (wb *WriteBack) writeUpTo(ctx context.Context, store *storage.Store, end int) error {
	for len(wb.results) < end {
		from := len(wb.results)
		n := pagesAtOnce
		if from < len(wb.keys) {
			n = storage.RoundTripLen(wb.ops[from:len(wb.keys)])
		}
		wb.results = append(wb.results, store.DoAll(ctx, wb.ops[from:min(from+n, end)])...)
		if err := wb.results[len(wb.results)-1].Err; storage.MayPass(err) { // the others would time out too
			wb.skipUpTo(end, err)
		}
		clear(wb.ops[from:len(wb.results)]) // The cache may drop or replace these values now.
		wb.reportProgress()
	}
	return storage.FirstError(wb.results)
}

// reportProgress replaces the previous report. It never waits for the executor, which may be in a batch.
func (wb *WriteBack) reportProgress() {
	if wb.progressed == nil {
		return
	}
	select {
	case <-wb.progressed:
	default:
	}
	wb.progressed <- wb.results
}

// skipUpTo fails the remaining operations before an index.
func (wb *WriteBack) skipUpTo(end int, err error) {
	for len(wb.results) < end {
		wb.results = append(wb.results, kv.Result{Err: err})
	}
}
