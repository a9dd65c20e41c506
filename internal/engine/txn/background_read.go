package txn

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// A background run reads from the stores. It asks the executor only about keys that are claimed or have
// a tree. Its keys may be from different moments, which the merge detects. Each tree is a snapshot as of
// the moment when the executor answered for its key.

// pageSnapshot holds the pages of a run's trees that the stores lack, or may have lost since.
type pageSnapshot struct {
	bytes atomic.Int64
	lost  atomic.Bool // a tree is going to another journal, which will not save its pages

	// Of the executor's goroutine:
	trees   []collection.TreeID
	changed bool

	mu    sync.Mutex       // guards pages
	pages map[string]*slot // nil for a page that was overwritten without having been read
}

func newPageSnapshot() *pageSnapshot { return &pageSnapshot{pages: map[string]*slot{}} }

// save keeps a page's committed state, unless it has an earlier one. cached says that the executor's
// cache will keep the value too.
func (p *pageSnapshot) save(s *slot, cached bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !cached {
		p.bytes.Add(int64(len(s.entry.Value)))
	}
	key := string(s.entry.Key)
	if _, saved := p.pages[key]; saved {
		return
	}
	if p.pages[key] = nil; !s.unread {
		p.pages[key] = &slot{entry: s.entry, seq: s.seq}
	}
	p.bytes.Add(slotBytes)
}

// get returns a copy of a saved page, which is nil if that is lost.
func (p *pageSnapshot) get(key string) (s *slot, saved bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s, saved = p.pages[key]; s != nil {
		s = &slot{entry: s.entry, seq: s.seq}
	}
	return s, saved
}

// beforeCommit is called for each page that a commit is about to change in the cache.
func (all *backgrounds) beforeCommit(page *slot) {
	if len(all.snapshots) == 0 {
		return
	}
	tree, _ := splitPageKey(page.entry.Key)
	for _, p := range all.snapshots[tree] {
		p.changed = true
		p.save(page, false)
	}
}

// lose ends the snapshots of a tree that leaves the journal.
func (all *backgrounds) lose(tree collection.TreeID) {
	for _, p := range all.snapshots[tree] {
		p.changed = true
		p.lost.Store(true)
	}
}

func (all *backgrounds) open(g *background, trees map[collection.TreeID]bool) {
	p := g.snapshot
	for tree := range trees {
		if slices.Contains(all.snapshots[tree], p) {
			delete(trees, tree)
		} else {
			all.snapshots[tree], p.trees = append(all.snapshots[tree], p), append(p.trees, tree)
		}
	}
	if g.opened = p; len(trees) == 0 {
		return
	}
	for _, s := range g.e.cache.pages {
		if tree, _ := splitPageKey(s.entry.Key); trees[tree] {
			p.save(s, true)
		}
	}
}

func (all *backgrounds) close(g *background) {
	p := g.opened
	if g.opened = nil; p == nil {
		return
	}
	for _, tree := range p.trees {
		if all.snapshots[tree] = slices.DeleteFunc(all.snapshots[tree], func(other *pageSnapshot) bool { return other == p }); len(all.snapshots[tree]) == 0 {
			delete(all.snapshots, tree)
		}
	}
}

// fetch reads a key or a page that the run needs, together with others that it has announced.
func (g *background) fetch(tx *Tx, needed string) (err error) {
	done, _ := tx.meter.fetching()
	defer done()
	if g.w.missed.kinds[needed] == missedPage {
		err = g.fetchPages(needed, tx.scanning)
	} else if err = g.checkTime(); err == nil {
		err = g.fetchKeys(tx, needed)
		if g.fetches++; g.fetches >= g.guessAfter {
			tx.guesses.mode = guessComputed
		}
	}
	tx.chargeData()
	return err
}

// take removes up to n misses of needed's kind, starting with needed and those announced after it.
func (m *misses) take(needed string, n int) (taken misses) {
	what, from := m.kinds[needed], slices.Index(m.order, needed)
	kept := m.order[:from]
	for _, key := range m.order[from:] {
		if taken.len() < n && m.kinds[key] == what {
			taken.add([]byte(key), what)
			delete(m.kinds, key)
		} else {
			kept = append(kept, key)
		}
	}
	m.order = kept
	return taken
}

func (g *background) fetchKeys(tx *Tx, needed string) (err error) {
	w := g.w
	keys := w.missed.take(needed, baseKeys)
	w.readInSteps(g.ctx, &keys, needed, func(ops []kv.Op, results []kv.Result) bool {
		var asking []string
		seen := map[string]claim.ID{}
		for i := range results {
			key := ops[i].Key
			if err := readError(&results[i]); err != nil {
				w.fail(key, err)
			} else if s, c := keySlot(key, &results[i]); s.wantClaim || collection.TreeOf(&s.entry) != 0 {
				asking, seen[string(key)] = append(asking, string(key)), c.ID
			} else {
				if tx.reply.discards { // it may share a frame with other values
					s.entry.Value = bytes.Clone(s.entry.Value)
				}
				w.cache.addKey(s)
			}
		}
		if len(asking) > 0 {
			err = g.call(func(ctx context.Context) { asking = g.share(ctx, asking, seen) })
		}
		if err == nil && len(asking) > 0 {
			err = g.shareInBatch(asking)
		}
		if tx.Abort(err); tx.err == nil {
			tx.chargeData()
			tx.waited, _ = tx.Yield() // it aborts the run
		}
		return tx.err == nil
	})
	return err
}

// share adds keys to the run's workspace, and opens their trees. seen has the claims that the run has
// found. It runs on the executor's goroutine, and returns the keys that may need a handoff.
func (g *background) share(ctx context.Context, keys []string, seen map[string]claim.ID) (rest []string) {
	e := g.e
	b := e.newBatch()
	var shared []*slot
	if g.landed {
		for _, key := range keys {
			g.w.fail([]byte(key), ErrUnblocked)
		}
		return nil
	}
	b.finishReleases(ctx, keys)
	var ops []kv.Op
	for _, key := range keys {
		if err := b.failed[key]; err != nil {
			g.w.fail([]byte(key), err)
		} else if e.backgrounds.reserved([]byte(key), g) {
			g.w.fail([]byte(key), errLocked)
			g.want([]*slot{{entry: kv.Entry{Key: []byte(key)}}}) // the next attempt waits for the lock
		} else if s := e.cache.keys[key]; s != nil && s.held() && s.claim == seen[key] {
			shared = append(shared, s)
		} else {
			ops = append(ops, readOp([]byte(key))) // a commit may have changed it since the run's read
		}
	}
	for i, r := range e.l.doAll(ctx, ops) {
		key := ops[i].Key
		stored, c := keySlot(key, &r)
		if err := readError(&r); err != nil {
			g.w.fail(key, err)
		} else if s := e.cache.keys[string(key)]; s != nil && s.held() && s.claim == c.ID {
			shared = append(shared, s)
		} else if c.ID.Foreign(e.at.number) {
			rest = append(rest, string(key))
		} else {
			shared = append(shared, stored)
		}
	}
	g.give(slices.DeleteFunc(shared, func(s *slot) bool {
		tree := collection.TreeOf(&s.entry)
		unsure := tree != 0 && !e.owns(tree)
		if unsure {
			rest = append(rest, string(s.entry.Key))
		}
		return unsure
	}))
	return rest
}

// shareInBatch gives the run keys as one batch leaves them.
func (g *background) shareInBatch(keys []string) error {
	return g.submit(&step{shares: keys, body: func(tx *Tx) []byte { g.touch(tx, keys); return nil }}, nil)
}

// give copies keys to the run's workspace, and opens their trees, which must have belonged to the journal
// when the keys were read. It must not be called while a batch executes.
func (g *background) give(keys []*slot) {
	trees := map[collection.TreeID]bool{}
	for _, s := range keys {
		if g.w.cache.addKey(s.private()); s.held() {
			g.pin(s.entry.Key)
		}
		if tree := collection.TreeOf(&s.entry); tree != 0 {
			trees[tree] = true
		}
	}
	g.e.backgrounds.open(g, trees)
	for tree := range trees {
		if h := g.e.cache.pages[string(pageKey(nil, tree, 0))]; h != nil && leaving(&h.entry, g.e.at.number) {
			g.e.backgrounds.lose(tree)
		}
	}
}

// private returns a copy of a key's committed state.
func (s *slot) private() *slot {
	return &slot{entry: s.entry, stored: s.stored, claim: s.claim, ceiling: s.ceiling, renewed: s.renewed, wantClaim: s.wantClaim && !s.held()}
}

func (g *background) fetchPages(needed string, scanning bool) error {
	w := g.w
	window := w.l.window()
	if scanning {
		w.cache.evictClean(window / 8)
	} else {
		w.cache.evictClean(window)
	}
	// Pages that were announced together are alike, so small ones say nothing about the next.
	var ops []kv.Op
	pages := w.missed.take(needed, min(max(1, window/2/maxPageBytes), 3*chunkOps))
	for _, key := range pages.order {
		if s, _ := g.snapshot.get(key); s == nil {
			ops = append(ops, readOp([]byte(key)))
		}
	}
	stored := map[string]*slot{}
	for i, r := range w.l.doAll(g.ctx, ops) {
		if err := readError(&r); err != nil {
			return notApplied(err)
		}
		stored[string(ops[i].Key)] = pageSlot(ops[i].Key, &r)
	}
	if g.snapshot.lost.Load() {
		return errConflict
	}
	for _, key := range pages.order {
		s, saved := g.snapshot.get(key) // after the read, which may have found a later commit
		if !saved {
			s = stored[key]
		}
		switch {
		case s == nil && key == needed:
			return errConflict
		case s != nil && w.cache.pages[key] == nil:
			w.cache.addPage(s)
		}
	}
	return nil
}

// evictClean drops the pages that a run has only read once they exceed a limit, so that it can pass over
// a collection that is larger than memory.
func (c *cache) evictClean(limit int) {
	if c.pageBytes-c.dirtyBytes <= limit {
		return
	}
	for _, s := range c.pages {
		if s.next == nil {
			c.drop(s)
		}
	}
	c.dirtyBytes = c.pageBytes
}
