package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/kv"
)

// The end of a background run. The methods that take a Tx run in a batch, while the run's goroutine waits.

// A run that writes more keys than this writes its own journal segments, whatever their size.
const stageKeys = 16 * maxKeys

// commit submits the result of a run. It returns errConflict if the run must start again.
func (g *background) commit(run *Tx, answer Answer) (err error) {
	keys := g.w.keys
	simultaneous := len(keys) <= 1 || g.reread != nil && len(g.w.cache.keys) == len(g.reread)
	reads := len(run.undo) == 0 && run.block == nil && !slices.ContainsFunc(keys, func(s *slot) bool { return s.pinned })
	if run.reply.discarded && !reads {
		return errDiscarded
	}
	wide := len(keys) > maxKeys || run.reply.discarded
	if reads && wide && !simultaneous {
		if err := g.validateAside(run, nil); err != nil {
			return err
		}
	}
	if reads && (wide || simultaneous) {
		// It has taken effect already. The batch only checks the epoch.
		return g.submitIdly(&step{final: true, body: func(tx *Tx) []byte { return tx.Return(answer) }})
	}
	if err := g.awaitWriteBack(run); err != nil {
		return err
	}
	began, unclaimed := g.e.l.node.Now(), claimsPerStep/2 // how many the merge may claim itself
	large := run.used.written > g.e.l.cfg.StageBytes || len(run.undo) > stageKeys
	if large || wide {
		unclaimed = 0
	}
	if wide {
		keys = slices.DeleteFunc(slices.Clone(keys), func(s *slot) bool { return !s.needsMerge() })
		if err := g.reserveTrees(keys); err != nil {
			return err
		}
	}
	err = g.claimAll(slices.DeleteFunc(slices.Clone(keys), func(s *slot) bool { return !wide && s.next == nil && !s.wantClaim }), unclaimed)
	if err == nil && large {
		err = g.stage(run, began)
	}
	if err == nil && wide {
		err = g.validateAside(run, keys)
	}
	if err != nil {
		return err
	}
	last := &step{final: true, body: func(tx *Tx) []byte { g.merge(tx, run, keys, began); return tx.Return(answer) }}
	if len(g.w.keys) <= minKeys && run.used.read+run.used.written+answer.Len() <= work.Free { // it costs no more than a short request
		return g.submitIdly(last)
	}
	return g.submit(last, nil) // it keeps its CPU, which limits how many large steps share a batch
}

// submitIdly submits a final step without holding a CPU.
func (g *background) submitIdly(s *step) (err error) {
	_ = g.task.Idle(func() { err = g.submit(s, nil) }) // the step's outcome stands, even after the deadline
	return err
}

// claimAll claims keys in steps, until at most a number of them are left.
func (g *background) claimAll(keys []*slot, left int) error {
	for pace := newPace(); len(keys) > left; {
		n, size := 0, 0
		for ; n < min(len(keys), pace.keys) && size < chunkBytes; n++ {
			size += len(keys[n].entry.Value)
		}
		part := keys[:n]
		if err := pace.submit(g, func(tx *Tx) { g.claim(tx, part) }); err != nil {
			return err
		}
		if _, err := g.task.Yield(); err != nil {
			return err
		}
		keys = keys[n:]
	}
	return nil
}

// stage stores the run's changes in segments of the journal, so that the batch which commits them does
// not have to. That fixes their versions, and the claims that they depend on.
func (g *background) stage(run *Tx, began int64) error {
	e, w := g.e, g.w
	var changed []*slot
	var refused error
	if err := g.call(func(context.Context) {
		clock := workspace{epoch: g.epoch, now: e.journal.monotonic(e.l.node.Now())}
		for _, p := range w.keys {
			switch s := e.cache.keys[string(p.entry.Key)]; {
			case p.next == nil:
			case s == nil || !s.held() || s.releasing || !p.sameAs(visibleAt(&s.entry, clock.now), w.now):
				changed = append(changed, p)
			default:
				if p.claim, p.seq, p.entry.Value = s.claim, s.seq, s.entry.Value; !run.showsVersions {
					p.next.Version = clock.nextVersion(s, began)
				}
			}
		}
		if run.showsVersions = true; len(changed) > 0 || g.snapshot.changed {
			refused = errConflict
		} else {
			_, refused = run.check(e, 0)
		}
	}); err != nil {
		return err
	}
	if errors.Is(refused, errConflict) {
		g.want(changed)
	}
	if refused != nil {
		return refused
	}
	items := w.changes()
	var staged span
	if err := g.call(func(context.Context) {
		staged = e.journal.newSpan(items.len())
		g.staged = &staged
		e.backgrounds.staging++
	}); err != nil {
		return err
	}
	var err error
	if stopped := g.task.Idle(func() { err = staged.store(g.ctx, e.l, items) }); stopped != nil {
		return stopped
	}
	if err != nil {
		return notApplied(fmt.Errorf("write the transaction journal: %w", err))
	}
	return nil
}

// unstage forgets the staged segments, if there are any, and optionally deletes them.
func (g *background) unstage(remove bool) {
	if g.staged == nil {
		return
	}
	if remove {
		g.e.journal.garbage = append(g.e.journal.garbage, *g.staged)
	}
	g.staged = nil
	g.e.backgrounds.staging--
}

// awaitWriteBack holds a large commit back while the journal is long.
func (g *background) awaitWriteBack(run *Tx) error {
	for behind := run.used.written > chunkBytes; behind; {
		w := &g.e.writer
		err := g.call(func(context.Context) { behind = w.running && w.err == nil && w.pressure(g.e) > 1 })
		if err == nil && behind {
			err = g.task.Idle(func() { sleep.For(g.ctx, 20*time.Millisecond) })
		}
		if err == nil {
			_, err = g.task.Yield()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// install offers the executor's cache the keys that the run has read, to save reading them again. As
// with any unclaimed key in the cache, the batch finds out if they are stale. So it happens only once.
func (g *background) install(tx *Tx, keys []*slot) {
	c := tx.w.cache
	for _, p := range keys {
		if g.pin(p.entry.Key); !p.installed && !p.held() && c.keys[string(p.entry.Key)] == nil {
			c.keys[string(p.entry.Key)], c.keptBytes = p.private(), c.keptBytes+p.size()
		}
		p.installed = true
		tx.Prefetch(p.entry.Key)
	}
}

func (g *background) claim(tx *Tx, keys []*slot) {
	g.install(tx, keys)
	for _, p := range keys {
		if s := tx.key(p.entry.Key); s != nil {
			if s.wantClaim, s.wantRenewal = true, true; g.wanted[string(p.entry.Key)] {
				tx.b.contend(string(p.entry.Key))
			}
		}
	}
}

// touch makes a batch read and validate keys, and get their trees.
func (g *background) touch(tx *Tx, keys []string) {
	for _, key := range keys {
		tx.Prefetch([]byte(key))
	}
	for _, key := range keys {
		if tx.Get([]byte(key)); tx.err == nil {
			g.pin([]byte(key))
		}
	}
	trees := tx.treesOf(keys)
	for _, tree := range trees {
		if key := pageKey(nil, tree, 0); tx.w.cache.pages[string(key)] == nil {
			tx.announce(key, missedPage)
		}
	}
	for _, tree := range trees {
		(*pages)(tx).owns(tree)
	}
}

func (tx *Tx) treesOf(keys []string) (trees []collection.TreeID) {
	for _, key := range keys {
		if s := tx.w.cache.keys[key]; s != nil && collection.TreeOf(s.current()) != 0 {
			trees = append(trees, collection.TreeOf(s.current()))
		}
	}
	return trees
}

// claimContended claims keys so that all writes to them come to the executor, where they meet the lock.
func (g *background) claimContended(tx *Tx, keys []string) {
	g.touch(tx, keys)
	for _, key := range keys {
		if s := tx.w.cache.keys[key]; s != nil {
			s.wantRenewal = true // an earlier attempt may have claimed it
		}
		tx.b.contend(key)
	}
}

// stale reports whether the executor's slot s, whose entry is now visible, rules out a merge of the run's copy p.
func (g *background) stale(run *Tx, p, s *slot, visible *kv.Entry) bool {
	if run.showsVersions && p.next != nil && p.next.Version.Compare(s.current().Version) <= 0 {
		return true
	}
	fixed := g.frozen || g.staged != nil && p.next != nil
	return fixed && (s.claim != p.claim || s.seq != p.seq) || !p.sameAs(visible, g.w.now)
}

// merge applies a run's writes if keys are unchanged: all that it has used, or else those that it has
// frozen. began is when it started to claim them.
func (g *background) merge(tx, run *Tx, keys []*slot, began int64) {
	g.install(tx, keys)
	var changed []*slot
	for _, p := range keys {
		s := tx.key(p.entry.Key)
		if tx.err != nil {
			return
		}
		if g.stale(run, p, s, tx.visible(s)) || run.showsVersions && s.staysBelow(p.next, tx.w.began) {
			changed = append(changed, p)
		}
	}
	if len(changed) > 0 || g.snapshot.changed {
		g.want(changed)
		tx.Abort(errConflict)
		return
	}
	c := tx.w.cache
	for _, p := range keys {
		s := c.keys[string(p.entry.Key)]
		if s.pinned = s.pinned || p.pinned; p.next != nil {
			next := *p.next
			if !run.showsVersions {
				next.Version = tx.w.nextVersion(s, began)
			}
			tx.quiet = p.waker == 0
			tx.write(s, &next)
		}
	}
	for _, p := range g.w.pages {
		s := c.pages[string(p.entry.Key)]
		if s == nil {
			s = &slot{entry: p.entry, seq: p.seq, unread: p.unread}
			c.addPage(s)
		}
		s.touched = c.attempt
		tx.write(s, p.next)
	}
	if run.block != nil {
		tx.Block(run.block)
	}
}

// sameAs reports whether a program that read the slot at a time would find the same in e.
func (s *slot) sameAs(e *kv.Entry, readAt int64) bool {
	if missing := !s.entry.Live(readAt); missing != e.Deleted {
		return false
	}
	return e.Deleted && !s.versionRead || s.entry.Version == e.Version
}
