package txn

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// batchReadBytes bounds what a batch fetches for clients.
const batchReadBytes = 32 << 20

// fetchExtent says when a fetch stops.
type fetchExtent uint8

const (
	untilDone fetchExtent = iota
	untilExhausted
	// untilLarge also stops at large values; see copy_limit.go.
	untilLarge
)

// exhausted reports whether the batch has fetched all that it may for clients.
func (b *batch) exhausted() bool { return b.readBytes > b.readLimit() }

func (b *batch) readLimit() int { return min(b.l.store.Window(), batchReadBytes) }

// fetch implements host.
func (b *batch) fetch(tx *Tx, needed string) error {
	_, unlimited := tx.meter.(unmetered)
	exhausted := b.exhausted()
	switch {
	case exhausted && !unlimited:
		return errLong
	case !exhausted && !tx.patient:
		return errMissed
	}
	done, err := tx.meter.fetching()
	defer done()
	if err != nil {
		return err
	}
	extent := untilExhausted
	if exhausted {
		extent = untilDone
	}
	b.fetchMissed(tx.ctx, needed, extent)
	return nil
}

// fetchShared fetches what the runs of some turns have missed.
func (b *batch) fetchShared(ctx context.Context, missed []turn) {
	extent := untilExhausted
	if slices.ContainsFunc(missed, b.needsSizes) {
		extent = untilLarge
	}
	b.extendScans(ctx)
	b.fetchMissed(ctx, "", extent)
}

// fetchMissed reads the keys and pages that programs have missed, starting with first unless that is "".
func (b *batch) fetchMissed(ctx context.Context, first string, extent fetchExtent) {
	b.finishReleases(ctx, b.missed.All())
	b.cache.Trim(b.e.cacheLimit())
	defer b.missed.Truncate(0)
	if b.peekMissed(ctx, extent) {
		return
	}
	b.readMissed(ctx, *b.l.store, first, extent, func(name []byte, r *kv.Result) bool {
		b.fetched(name, r)
		return extent == untilDone || !b.exhausted()
	})
}

// readMissed passes the result for each missed key and page to visit. The last call of each round trip says whether to go on.
func (b *batch) readMissed(ctx context.Context, store storage.Store, first string, extent fetchExtent, visit func([]byte, *kv.Result) bool) {
	limited := &limitedReads{Node: store.Node}
	if extent == untilLarge {
		store.Node = limited
	}
	store.ReadInSteps(ctx, &b.missed, first, b.failed, func(ops []kv.Op, results []kv.Result) bool {
		more := true
		for i := range results {
			if !errors.Is(results[i].Err, peer.ErrLater) {
				more = visit(ops[i].Key, &results[i])
			}
		}
		return more && !limited.cut.Load()
	})
	b.cutReads = b.cutReads || limited.cut.Load()
}

// fetched adds what a read has found to the cache.
func (b *batch) fetched(name []byte, r *kv.Result) {
	b.readBytes += len(r.Entry.Value)
	switch err := storage.ReadError(r); {
	case err != nil:
		b.fail(name, err)
	case b.missed.Kind(string(name)) == storage.Page:
		b.fetchedPage(name, r)
	default:
		b.fetchedKey(name, r)
	}
}

func (b *batch) fetchedKey(name []byte, r *kv.Result) {
	if b.cache.Keys[string(name)] != nil { // a background run has supplied it meanwhile
		return
	}
	k, found := cache.ReadKey(name, r)
	if found.ID.Foreign(b.journal) {
		b.fail(name, &foreignItem{name: string(name), holder: claim.Marked(found.ID.Number)})
		return
	}
	k.Fetched = b.cache.Batch
	b.cache.AddKey(k)
}

func (b *batch) fetchedPage(name []byte, r *kv.Result) {
	if b.cache.Pages[string(name)] != nil { // a program has overwritten it meanwhile
		return
	}
	p := cache.ReadPage(name, r)
	if format.HeaderOf(name) != 0 {
		if format.HolderOf(&p.Entry) != b.journal {
			b.fail(name, foreignTree(&p.Entry))
			return
		}
		b.e.sweeper.Trees.Read(&p.Entry)
	}
	b.e.journal.StayAbove(p.Seq)
	p.Touched = b.cache.Attempt
	b.cache.AddPage(p)
	if p.Entry.Deleted {
		b.absent = append(b.absent, p)
	}
}

// forgetAbsent drops the pages that the batch has found missing. A late write may restore one, which must then be freed.
func (b *batch) forgetAbsent() {
	for _, p := range b.absent {
		if !p.Dirty {
			b.cache.DropPage(p)
		}
	}
}

// finishReleases completes the release or handoff of those keys that are leaving, or marks them as failed.
func (b *batch) finishReleases(ctx context.Context, names []string) {
	var ops []kv.Op
	for _, name := range names {
		if k := b.cache.Keys[name]; k != nil && k.Leaving() {
			ops = append(ops, k.WriteBackOp())
		}
	}
	for i, r := range b.l.store.DoAll(ctx, ops) {
		if r.Err != nil {
			b.fail(ops[i].Key, r.Err)
		} else {
			delete(b.cache.Keys, string(ops[i].Key))
		}
	}
}
