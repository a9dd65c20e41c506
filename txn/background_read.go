package txn

import (
	"bytes"
	"cmp"
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// A background run reads from the stores. It asks the executor only about keys that are claimed or have a tree. Its
// keys may be from different moments, which the merge detects. Each tree stays as it was at the moment when the
// executor answered for its key.

// keysPerFetch bounds the keys that one fetch takes from the announced ones.
const keysPerFetch = 100_000

// These methods implement host. Locks, handoffs and waiters matter only when the run asks the executor.

func (*background) checkUse(*Tx, []byte) error            { return nil }
func (*background) checkWrite(*Tx, []byte) error          { return nil }
func (*background) checkTree(*Tx, collection.TreeID) bool { return true }
func (*background) awaited([]byte) bool                   { return false }
func (g *background) receipt() *kv.Receipt                { return &g.lastReceipt }

// fetch reads a key or a page that the run needs, together with others that it has announced.
func (g *background) fetch(tx *Tx, needed string) error {
	done, _ := tx.meter.fetching()
	defer done()
	defer tx.chargeData()
	if g.w.missed.Kind(needed) == storage.Page {
		return g.fetchPages(needed, tx.scanning)
	}
	keys := len(g.w.cache.Keys) + g.w.missed.Len()
	if isQueued(keys) && !g.locked { // Asking only after a conflict would waste this attempt.
		keys += g.backlog()
	}
	if err := g.checkTime(keys); err != nil {
		return err
	}
	err := g.fetchKeys(tx, needed)
	g.fetches++
	if g.fetches >= g.guessAfter {
		tx.guesses.mode = guessComputed
	}
	return err
}

// checkTime asks the request's caller for more time, if that may be needed for a number of keys.
func (g *background) checkTime(keys int) error {
	r := &g.template
	need := time.Duration(keys) * format.TimePerKey
	granted := r.Left - format.RequestTimeout
	if g.extensible() && need > granted && need > time.Until(r.Deadline) {
		return NeedsTimeError(2 * keys)
	}
	return nil
}

func (g *background) fetchKeys(tx *Tx, needed string) (err error) {
	w := g.w
	keys := w.missed.Take(needed, keysPerFetch)
	g.requested = append(g.requested, keys.All()...)
	w.l.store.ReadInSteps(g.ctx, &keys, needed, w.failed, func(ops []kv.Op, results []kv.Result) bool {
		err = g.fetchedKeys(tx, ops, results)
		tx.Abort(err)
		if tx.err == nil {
			tx.chargeData()
			tx.yieldForProgram()
		}
		return tx.err == nil
	})
	return err
}

// fetchedKeys adds the keys of one round trip to the workspace.
func (g *background) fetchedKeys(tx *Tx, ops []kv.Op, results []kv.Result) error {
	var asking []string
	claims := map[string]claim.ID{}
	for i := range results {
		name := ops[i].Key
		if err := storage.ReadError(&results[i]); err != nil {
			g.w.fail(name, err)
			continue
		}
		k, found := cache.ReadKey(name, &results[i])
		if k.WantClaim || collection.TreeOf(&k.Entry) != 0 {
			asking = append(asking, string(name))
			claims[string(name)] = found.ID
			continue
		}
		if tx.reply.mayDiscard { // the value may share a frame with others, which would keep it in memory
			k.Entry.Value = bytes.Clone(k.Entry.Value)
		}
		g.w.cache.AddKey(k)
	}
	if len(asking) == 0 {
		return nil
	}
	if err := g.call(func(ctx context.Context) { asking = g.share(ctx, asking, claims) }); err != nil {
		return err
	}
	if len(asking) == 0 {
		return nil
	}
	return g.shareInBatch(asking)
}

// share adds keys to the run's workspace, and opens their trees. claims has the claims that the run has found. It
// runs on the executor's goroutine, and returns the keys that may need a handoff.
func (g *background) share(ctx context.Context, names []string, claims map[string]claim.ID) (rest []string) {
	e := g.e
	b := e.newBatch()
	if g.finished {
		for _, name := range names {
			g.w.fail([]byte(name), ErrUnblocked)
		}
		return nil
	}
	b.finishReleases(ctx, names)

	var shared []*cache.Key
	var ops []kv.Op
	for _, name := range names {
		held := e.keyWithClaim(name, claims[name])
		switch {
		case b.failed[name] != nil:
			g.w.fail([]byte(name), b.failed[name])
		case e.backgrounds.excludes(lockReserved, []byte(name), g):
			g.w.fail([]byte(name), errLocked)
			g.changed = append(g.changed, name)
		case held != nil:
			shared = append(shared, held)
		default:
			ops = append(ops, storage.ReadOp([]byte(name))) // a commit may have changed it since the run's read
		}
	}
	for i, r := range e.l.store.DoAll(ctx, ops) {
		name := ops[i].Key
		stored, found := cache.ReadKey(name, &r)
		held := e.keyWithClaim(string(name), found.ID)
		switch err := storage.ReadError(&r); {
		case err != nil:
			g.w.fail(name, err)
		case held != nil:
			shared = append(shared, held)
		case found.ID.Foreign(e.at.number):
			rest = append(rest, string(name))
		default:
			shared = append(shared, stored)
		}
	}

	var owned []*cache.Key
	for _, k := range shared {
		if tree := collection.TreeOf(&k.Entry); tree == 0 || e.knownToOwn(tree) {
			owned = append(owned, k)
		} else {
			rest = append(rest, k.Name())
		}
	}
	g.receive(owned)
	return rest
}

// keyWithClaim returns a cached key if it has the given claim, and otherwise nil.
func (e *executor) keyWithClaim(name string, id claim.ID) *cache.Key {
	if k := e.cache.Keys[name]; k != nil && k.Claimed() && k.Claim() == id {
		return k
	}
	return nil
}

// shareInBatch gives the run keys as one batch leaves them.
func (g *background) shareInBatch(names []string) error {
	step := newStep(func(tx *Tx) { g.touch(tx, names) })
	step.shares = names
	return g.submit(step)
}

// receiveShared completes shareInBatch after its batch has succeeded.
func (g *background) receiveShared(b *batch, names []string) {
	keys := make([]*cache.Key, len(names))
	for i, name := range names {
		keys[i] = b.cache.Keys[name]
	}
	g.w.now = cmp.Or(g.w.now, b.now) // a run that has started keeps its time
	g.receive(keys)
}

// receive copies keys to the run's workspace, and opens their trees, which must have belonged to the journal when
// the keys were read. It must not be called while an attempt executes.
func (g *background) receive(keys []*cache.Key) {
	e := g.e
	trees := map[collection.TreeID]bool{}
	for _, k := range keys {
		g.w.cache.AddKey(k.Copy())
		if k.Claimed() {
			g.pin(k.Entry.Key)
		}
		if tree := collection.TreeOf(&k.Entry); tree != 0 {
			trees[tree] = true
		}
	}
	g.openView = g.view
	e.backgrounds.views.Open(g.view, trees, e.cache)
	for tree := range trees {
		if header := e.cache.Header(tree); header != nil && format.Leaves(&header.Entry, e.at.number) {
			e.backgrounds.views.Lose(tree)
		}
	}
}

func (g *background) fetchPages(needed string, scanning bool) error {
	w := g.w
	window := w.l.store.Window()
	if scanning {
		w.cache.DropUnwritten(window / 8)
	} else {
		w.cache.DropUnwritten(window)
	}
	// Pages that were announced together are alike, so small ones say nothing about the next.
	pages := w.missed.Take(needed, min(max(1, window/2/format.MaxPageBytes), storage.RoundTripOps))
	var ops []kv.Op
	for _, name := range pages.All() {
		if p, _ := g.view.Get(name); p == nil {
			ops = append(ops, storage.ReadOp([]byte(name)))
		}
	}
	stored := map[string]*cache.Page{}
	for i, r := range w.l.store.DoAll(g.ctx, ops) {
		if err := storage.ReadError(&r); err != nil {
			return format.NotApplied(err)
		}
		stored[string(ops[i].Key)] = cache.ReadPage(ops[i].Key, &r)
	}
	if g.view.Lost() {
		return errConflict
	}
	for _, name := range pages.All() {
		p, saved := g.view.Get(name) // this comes after the read, which may have found a later commit
		if !saved {
			p = stored[name]
		}
		switch {
		case p == nil && name == needed:
			return errConflict
		case p != nil && w.cache.Pages[name] == nil:
			w.cache.AddPage(p)
		}
	}
	return nil
}
