package journal

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// This file rebuilds a new executor's cache and results from the journal.
//
// A node with more memory may have written the journal. So it is read a few segments at a time, and what has been
// rebuilt is written back whenever it fills the cache. Those are states that the previous executor could have
// written back too.

// Replay has the parts of an executor that has just fenced its journal.
type Replay struct {
	Store    *storage.Store
	Journal  *Journal
	Cache    *cache.Cache
	Sessions *session.Table
	Writer   *Writer
	Logger   hclog.Logger
	// CacheLimit returns the executor's share of the node's cache.
	CacheLimit func() int
	// PageChanged is called for each page that the replay has changed.
	PageChanged func(*kv.Entry)

	// flushed has the keys that have left the cache with their claims, because later items may change them.
	flushed map[string]bool
}

// Run applies the items that may not have been written back. It leaves in the cache the changed pages, and the
// keys that still have the claims of earlier executors. The caller must write those keys back and release them.
func (r *Replay) Run(ctx context.Context) error {
	r.flushed = map[string]bool{}
	through, err := r.lastWholeRecord(ctx)
	if err != nil {
		return err
	}
	if err := r.redoThrough(ctx, through); err != nil {
		return err
	}
	if r.mayHaveLostTree() {
		if err := r.flush(ctx); err != nil {
			return err
		}
	}
	for _, p := range r.Cache.Pages {
		if !p.Dirty {
			r.Cache.DropPage(p)
		}
	}
	return r.reloadFlushed(ctx)
}

// lastWholeRecord returns the seq up to which the journal can be replayed.
func (r *Replay) lastWholeRecord(ctx context.Context) (uint64, error) {
	complete, err := r.Journal.Complete(ctx)
	if err != nil {
		return 0, err
	}
	if complete {
		return r.Journal.Seq, nil
	}
	if err := r.reportLoss(ctx); err != nil {
		return 0, err
	}
	log := r.Journal.NewReader()
	for {
		items, err := log.Next(ctx)
		if err != nil && !errors.Is(err, format.ErrMalformed) {
			return 0, err
		}
		if len(items) == 0 {
			return log.Whole, nil
		}
	}
}

// reportLoss logs that the journal is incomplete, unless a successor has truncated it.
func (r *Replay) reportLoss(ctx context.Context) error {
	if h, err := r.Store.ReadHead(ctx, r.Journal.Number()); err != nil || h.Epoch != r.Journal.Epoch {
		return ErrDeposed
	}
	r.Logger.Error("the stores have lost part of the transaction journal; recent transactions may be incomplete")
	return nil
}

// redoThrough applies the records up to a seq.
func (r *Replay) redoThrough(ctx context.Context, through uint64) error {
	j := r.Journal
	needless := func(it format.Item) bool {
		if it.Kind == format.PageItem {
			return it.Seq > through || it.Seq <= j.PagesThrough
		}
		return it.Seq > through || it.Seq <= j.KeysThrough
	}
	log := j.NewReader()
	for {
		items, err := log.Next(ctx)
		if errors.Is(err, format.ErrMalformed) {
			err = nil
			if through == j.Seq { // otherwise the loss is known
				err = r.reportLoss(ctx)
			}
		}
		if err != nil {
			return err
		}
		if len(items) == 0 {
			break
		}
		if err := r.redo(ctx, slices.DeleteFunc(items, needless)); err != nil {
			return err
		}
	}
	j.Logged = log.Bytes
	if len(j.Spans) > 0 {
		j.Spans[0].Bytes = log.Bytes - len(j.Tail)
	}
	return nil
}

// changes has the items of each key and page, in order.
type changes map[string][]*format.Item

// redo loads what some items refer to, and applies them.
func (r *Replay) redo(ctx context.Context, items []format.Item) error {
	pending := changes{}
	for i := range items {
		it := &items[i]
		if it.Kind == format.ResultItem {
			r.Sessions.Restore(it.Result, it.Seq, r.Store.Memory)
		} else {
			pending[string(it.Entry.Key)] = append(pending[string(it.Entry.Key)], it)
		}
	}
	var missed storage.Misses
	for name, its := range pending {
		isPage := its[0].Kind == format.PageItem
		switch {
		case isPage && r.Cache.Pages[name] != nil:
			r.redoPage(r.Cache.Pages[name], its)
		case isPage:
			missed.Add([]byte(name), storage.Page)
		case r.Cache.Keys[name] != nil:
			r.redoKey(r.Cache.Keys[name], its)
		default:
			missed.Add([]byte(name), storage.Key)
		}
	}
	if err := r.load(ctx, &missed, pending, r.flush); err != nil {
		return err
	}
	if r.full() {
		return r.flush(ctx)
	}
	return nil
}

func (r *Replay) redoKey(k *cache.Key, items []*format.Item) {
	for _, it := range items {
		r.Cache.RedoKey(k, it)
	}
}

func (r *Replay) redoPage(p *cache.Page, items []*format.Item) {
	for _, it := range items {
		r.Cache.RedoPage(p, it)
	}
	if p.Dirty {
		r.PageChanged(&p.Entry)
	}
}

// load adds pages and claimed keys to the cache, and applies their changes. It calls empty whenever the cache is full.
func (r *Replay) load(ctx context.Context, missed *storage.Misses, pending changes, empty func(context.Context) error) (err error) {
	r.Store.ReadInSteps(ctx, missed, "", nil, func(ops []kv.Op, results []kv.Result) bool {
		for i := range results {
			name := ops[i].Key
			err = r.add(name, missed.Kind(string(name)), &results[i], pending[string(name)])
			if err != nil {
				return false
			}
		}
		if r.full() {
			err = empty(ctx)
		}
		return err == nil
	})
	return err
}

// add caches what a read has found, and applies items to it. It skips a key that has no claim of this journal,
// because that was released or overwritten after its commits.
func (r *Replay) add(name []byte, kind storage.Kind, read *kv.Result, items []*format.Item) error {
	if err := storage.ReadError(read); err != nil {
		return err
	}
	if kind == storage.Page {
		p := cache.ReadPage(name, read)
		r.Cache.AddPage(p)
		r.redoPage(p, items)
		return nil
	}
	k, found := cache.ReadKey(name, read)
	if found.ID.Epoch == 0 || found.ID.Foreign(r.Journal.Number()) {
		return nil
	}
	if found.ID.Epoch > r.Journal.Epoch {
		return ErrDeposed
	}
	k.Hold(found.ID, found.Seq)
	r.Cache.AddKey(k)
	r.redoKey(k, items)
	return nil
}

func (r *Replay) full() bool { return r.Cache.Bytes() > r.CacheLimit() }

// flush empties the cache. Its keys keep their claims.
func (r *Replay) flush(ctx context.Context) error {
	keys := r.Cache.Keys
	if err := r.Writer.Empty(ctx, false); err != nil {
		return err
	}
	for name := range keys {
		r.flushed[name] = true
	}
	return nil
}

// mayHaveLostTree reports whether a replayed page belongs to a tree whose logged header was stored already. The
// previous executor may have completed a handoff in between, and then the page must not stay cached.
func (r *Replay) mayHaveLostTree() bool {
	for _, p := range r.Cache.Pages {
		if header := r.Cache.Header(p.Tree()); p.Dirty && header != nil && !header.Dirty {
			return true
		}
	}
	return false
}

// reloadFlushed loads the keys that flush has left claimed, so that they are released.
func (r *Replay) reloadFlushed(ctx context.Context) error {
	var missed storage.Misses
	for name := range r.flushed {
		if r.Cache.Keys[name] == nil {
			missed.Add([]byte(name), storage.Key)
		}
	}
	return r.load(ctx, &missed, nil, func(ctx context.Context) error { return r.Writer.Empty(ctx, true) })
}
