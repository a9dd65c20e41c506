package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// A pause and an executor both need writes. If the stores reject those, an export may be the last way to save the
// data. It then reads the journals itself, and applies their commits to the claimed keys and the pages that it reads,
// as a new executor would. test/model/exportmodel checks the rules that make this a snapshot:
//
//  1. No journal commits until the export ends.
//  2. If the stores lack a page, its collection must still exist afterwards. Otherwise the sweeper may have deleted the
//     page without a commit, and the journal of an earlier owner would supply an old version of it.

var (
	errResumed  = errors.New("it began while the stores rejected writes, and transactions have resumed")
	errRemoved  = errors.New("it began while the stores rejected writes, and a large collection was removed while it was read")
	errReadOnly = errors.New("an export cannot change a collection")
)

// frozen is the state of journals that commit nothing.
type frozen struct {
	store *storage.Store
	now   func() int64
	heads map[claim.Journal]format.Head
	// pending has the commits that may not be written back, in order, by the stored key of their key or page.
	pending map[string][]*format.Item
	// pageMissing says that the stores lack a page of the entry that is being visited.
	pageMissing bool
	// release frees the memory that is charged for them.
	release func()
}

// freeze reads all journals.
func (all *Inboxes) freeze(ctx context.Context, store *storage.Store, now func() int64) (*frozen, error) {
	heads, err := readHeads(ctx, store)
	if err != nil {
		return nil, err
	}
	memory := all.Memory.Empty(work.Large)
	f := &frozen{store: store, now: now, heads: heads, pending: map[string][]*format.Item{}, release: memory.Release}
	total := 0
	for _, number := range slices.Sorted(maps.Keys(heads)) {
		size, err := f.readJournal(ctx, number, all.Storage.Limit-total)
		if err != nil {
			f.release()
			return nil, fmt.Errorf("read transaction journal %d: %w", number, err)
		}
		total += size
		memory.Set(total)
	}
	return f, nil
}

func readHeads(ctx context.Context, store *storage.Store) (map[claim.Journal]format.Head, error) {
	registry, err := store.ReadRegistry(ctx)
	if err != nil {
		return nil, err
	}
	heads := map[claim.Journal]format.Head{}
	for number := range registry.Started.With(0).All() {
		heads[number], err = store.ReadHead(ctx, number)
		if err != nil {
			return nil, err
		}
	}
	return heads, nil
}

// readJournal adds the pending commits of a journal of at most limit bytes, and returns its size.
func (f *frozen) readJournal(ctx context.Context, number claim.Journal, limit int) (int, error) {
	head := f.heads[number]
	j := journal.New(f.store, number, &head)
	j.Head = head
	log := j.NewReader()
	for {
		items, err := log.Next(ctx)
		if err != nil {
			return 0, err
		}
		if log.Bytes > limit {
			return 0, errors.New("it does not fit into the memory of exports")
		}
		if len(items) == 0 {
			break
		}
		for i := range items {
			if it := &items[i]; isPending(it, &head) {
				f.pending[string(it.Entry.Key)] = append(f.pending[string(it.Entry.Key)], it)
			}
		}
	}
	// The reader stops silently at a missing segment. A deleted one never returns, so this check comes last.
	if complete, err := j.Complete(ctx); err != nil || !complete {
		return 0, cmp.Or(err, errors.New("a segment is missing"))
	}
	return log.Bytes, nil
}

func isPending(it *format.Item, head *format.Head) bool {
	if it.Kind == format.PageItem {
		return it.Seq > head.PagesThrough
	}
	return it.Kind != format.ResultItem && it.Seq > head.KeysThrough
}

// Frozen reports whether the listing must get its pages from [Snapshot.List], because there may be no executor.
func (s *Snapshot) Frozen() bool { return s.frozen != nil }

// List returns a page for a frozen snapshot. Its claims stay in place until [Snapshot.Visit].
func (s *Snapshot) List(ctx context.Context, req node.ListRequest) (node.Page, error) {
	if _, _, err := namespace.Select(req.DB); err != nil { // The substrate would also list internal keys.
		return node.Page{}, err
	}
	return s.frozen.store.Node.List(ctx, req)
}

// visit implements [Snapshot.Visit].
func (f *frozen) visit(ctx context.Context, page *node.Page, visit func(*node.Listed) error) error {
	if err := f.check(ctx); err != nil { // A lost export should not run to its end.
		return err
	}
	for i := range page.Entries {
		e := &page.Entries[i]
		if claim.Is(&e.Entry) {
			f.resolve(e)
		}
		if !e.Live(f.now()) {
			continue
		}
		if err := f.visitEntry(ctx, e, visit); err != nil {
			return cmp.Or(f.check(ctx), err)
		}
	}
	if !page.Complete {
		return nil
	}
	return f.check(ctx)
}

// visitEntry visits a resolved entry, and applies rule 2.
func (f *frozen) visitEntry(ctx context.Context, e *node.Listed, visit func(*node.Listed) error) error {
	f.pageMissing = false
	err := visit(e)
	if !f.pageMissing {
		return err
	}
	return cmp.Or(f.checkCollection(ctx, e), err)
}

// checkCollection returns an error unless the key of a large collection still refers to the same tree.
func (f *frozen) checkCollection(ctx context.Context, e *node.Listed) error {
	name := storage.StoredKey(e)
	stored := f.store.Do(ctx, storage.ReadOp(name))
	if err := storage.ReadError(&stored); err != nil {
		return err
	}
	current := f.committed(name, &stored)
	if !current.Live(f.now()) || collection.TreeOf(&current) != collection.TreeOf(&e.Entry) {
		return lost(errRemoved)
	}
	return nil
}

// resolve replaces a claim with the committed state of its key.
func (f *frozen) resolve(e *node.Listed) {
	entry := f.committed(storage.StoredKey(e), &kv.Result{Entry: e.Entry})
	entry.Key = e.Key
	e.Entry = entry
	e.Size = len(e.Value)
}

// committed returns the state of a key that was read, with the commits under its claim if it has one.
func (f *frozen) committed(name []byte, stored *kv.Result) kv.Entry {
	k, found := cache.ReadKey(name, stored)
	k.Hold(found.ID, found.Seq)
	scratch := cache.New()
	scratch.AddKey(k)
	for _, it := range f.pending[string(name)] {
		scratch.RedoKey(k, it)
	}
	return k.Entry
}

// check returns an error unless the journals have committed no change since they were read.
func (f *frozen) check(ctx context.Context) error {
	heads, err := readHeads(ctx, f.store)
	if err != nil {
		return err
	}
	if !maps.EqualFunc(heads, f.heads, func(a, b format.Head) bool { return a.LastWrite == b.LastWrite }) {
		return lost(errResumed)
	}
	return nil
}

// frozenPages implements [collection.Pages] for reading the committed pages.
type frozenPages struct {
	ctx context.Context
	of  *frozen
}

func (p frozenPages) Page(tree collection.TreeID, id collection.PageID) ([]byte, error) {
	name := format.PageKey(nil, tree, id)
	stored := p.of.store.Do(p.ctx, storage.ReadOp(name))
	if err := storage.ReadError(&stored); err != nil {
		return nil, err
	}
	page := cache.ReadPage(name, &stored)
	if page.Entry.Deleted {
		p.of.pageMissing = true
	}
	scratch := cache.New()
	scratch.AddPage(page)
	for _, it := range p.of.pending[string(name)] {
		scratch.RedoPage(page, it)
	}
	if page.Entry.Deleted {
		return nil, fmt.Errorf("%w: page %d is missing", collection.ErrInvalid, id)
	}
	return page.Entry.Value, nil
}

func (frozenPages) Limits() collection.Limits                                  { return collection.Limits{} }
func (frozenPages) Prefetch(collection.TreeID, ...collection.PageID)           {}
func (frozenPages) NoteDamage(collection.TreeID)                               {}
func (frozenPages) NewTree() collection.TreeID                                 { return 0 }
func (frozenPages) NewPage(collection.TreeID) (collection.PageID, error)       { return 0, errReadOnly }
func (frozenPages) SetPage(collection.TreeID, collection.PageID, []byte) error { return errReadOnly }
func (frozenPages) FreePage(collection.TreeID, collection.PageID) error        { return errReadOnly }
