package txn

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
)

// This file has the executor's side of a background run's commit. Its methods run on the executor's goroutine
// while the run's goroutine waits, and those that take a Tx run in a batch. "Private" keys are those of the run's
// workspace, and "shared" ones those of the executor's cache.

// merge is what the last batch of a background run needs.
type merge struct {
	run *Tx
	// keys has all that the run has used, or else those that it has frozen.
	keys []*cache.Key
	// began is when the run started to claim them.
	began int64
}

// install offers the executor's cache the keys that the run has read, to save reading them again. As
// with any unclaimed key in the cache, the batch finds out if they are stale. So it happens only once.
func (g *background) install(tx *Tx, keys []*cache.Key) {
	c := tx.w.cache
	for _, private := range keys {
		name := private.Entry.Key
		g.pin(name)
		if !private.Private.Installed && !private.Claimed() && c.Keys[string(name)] == nil {
			c.KeepKey(private.Copy())
		}
		private.Private.Installed = true
		tx.Prefetch(name)
	}
}

// claim makes a batch claim keys. It aborts tx if the run can no longer commit.
func (g *background) claim(tx *Tx, keys []*cache.Key) {
	if slices.ContainsFunc(keys, func(k *cache.Key) bool { return g.overtakesQueue(k.Entry.Key) }) {
		tx.Abort(errConflict)
		return
	}
	g.install(tx, keys)
	var changed []string
	for _, private := range keys {
		shared := g.claimKey(tx, private.Entry.Key)
		if shared == nil {
			continue
		}
		// An older copy in the cache is no conflict, because the batch replaces it.
		isNewer := shared.Current().Version.Compare(private.Entry.Version) > 0
		if isNewer && !private.SameAs(cache.VisibleAt(shared.Current(), g.w.now), g.w.now) {
			changed = append(changed, private.Name())
		}
	}
	tx.Abort(g.conflictOn(changed))
}

// claimKey makes a batch claim a key, or renew its claim. It returns nil if it has aborted tx instead.
func (g *background) claimKey(tx *Tx, name []byte) *cache.Key {
	// The holder of a lock validates an unclaimed key by its stored version, which a claim would change.
	isLocked := g.e.backgrounds.excludes(lockWrites, name, g) || g.e.backgrounds.ranges.excludes(name, g)
	if isLocked && g.e.heldKey(name) == nil {
		tx.Abort(errLocked)
		return nil
	}
	shared := tx.key(name)
	if shared != nil {
		shared.WantClaim = true
		shared.WantRenewal = true
	}
	return shared
}

// touch makes a batch read and validate keys, and get their trees.
func (g *background) touch(tx *Tx, names []string) {
	for _, name := range names {
		tx.Prefetch([]byte(name))
	}
	var keys []*cache.Key
	for _, name := range names {
		tx.Get([]byte(name))
		if tx.err == nil {
			g.pin([]byte(name))
		}
		if k := tx.w.cache.Keys[name]; k != nil {
			keys = append(keys, k)
		}
	}
	loadTrees(tx, keys)
}

// loadTrees makes a batch read the headers of the keys' trees, and pull the foreign ones.
func loadTrees(tx *Tx, keys []*cache.Key) {
	var trees []collection.TreeID
	for _, k := range keys {
		if tree := collection.TreeOf(k.Current()); tree != 0 {
			trees = append(trees, tree)
		}
	}
	for _, tree := range trees {
		tx.pages().announce(tree, 0)
	}
	for _, tree := range trees {
		tx.pages().owns(tree)
	}
}

// fixWrites binds the run's writes to the executor's claims, and gives them their final versions, so that they can
// be staged. It returns why the run cannot commit.
func (g *background) fixWrites(run *Tx, began int64) error {
	e := g.e
	now := e.now()
	var changed []string
	for _, private := range g.w.keys {
		if private.Next == nil {
			continue
		}
		shared := e.heldKey(private.Entry.Key)
		lost := shared == nil || (g.frozenEarly && !sameCommit(private, shared))
		if lost || !private.SameAs(cache.VisibleAt(&shared.Entry, g.effectiveTime(now)), g.w.now) {
			changed = append(changed, private.Name())
			continue
		}
		private.Hold(shared.Claim(), shared.Seq)
		private.Entry.Value = shared.Entry.Value // the logged delta applies to this
		if !run.versionsFixed {
			private.Next.Version = shared.NextVersion(g.epoch, now, began)
		}
	}
	run.versionsFixed = true
	if len(changed) > 0 || g.view.Changed() {
		g.changed = append(g.changed, changed...)
		return errConflict
	}
	_, err := e.checkWrites(run, 0)
	return err
}

// heldKey returns a cached key if commits may use its claim, and otherwise nil.
func (e *executor) heldKey(name []byte) *cache.Key {
	if k := e.cache.Keys[string(name)]; k != nil && k.State() == cache.Held {
		return k
	}
	return nil
}

// unstage forgets the staged segments, if there are any, and optionally deletes them.
func (g *background) unstage(remove bool) {
	if g.staged == nil {
		return
	}
	if remove {
		g.e.journal.Discard(*g.staged)
	}
	g.staged = nil
	g.e.backgrounds.staging--
}

// freeze compares the run's keys with the executor's claims, records those that agree, and freezes some of them.
// Any other key is validated by its stored version, which a claim would have changed. The run takes effect at this
// moment, so a blind write that replaces a claim later is ordered after it.
func (g *background) freeze(run *Tx, toFreeze []*cache.Key) error {
	if g.finished {
		return ErrUnblocked
	}
	if g.frozenEarly {
		return nil
	}
	now := g.e.now()
	var changed []string
	for _, private := range g.w.keys {
		if !g.bind(run, private, now) {
			changed = append(changed, private.Name())
		}
	}
	for _, private := range toFreeze {
		if !private.Claimed() || g.e.backgrounds.excludes(lockWrites, private.Entry.Key, g) {
			changed = append(changed, private.Name())
		}
	}
	if err := g.conflictOn(changed); err != nil {
		return err
	}
	for _, private := range toFreeze {
		g.lock(private.Name(), lockFrozen)
	}
	g.frozenAt = now
	g.frozenStamp = g.e.listings.Stamp()
	return nil
}

// bind gives a private key the executor's claim if that has the same state. It returns false if the key is known
// to have changed.
func (g *background) bind(run *Tx, private *cache.Key, now int64) bool {
	name := private.Entry.Key
	if g.e.backgrounds.excludes(lockFrozen, name, g) {
		return false
	}
	if g.view.Changed() && collection.TreeOf(&private.Entry) != 0 {
		return false
	}
	shared := g.e.heldKey(name)
	if shared == nil || g.stale(run, private, shared, cache.VisibleAt(&shared.Entry, now)) {
		expired := private.Entry.Live(g.w.now) != private.Entry.Live(now)
		return !private.Claimed() && !expired
	}
	private.Hold(shared.Claim(), shared.Seq)
	g.pin(name)
	return true
}

// stale reports whether a shared key, whose entry is now visible, rules out a merge of the run's private one.
func (g *background) stale(run *Tx, private, shared *cache.Key, visible *kv.Entry) bool {
	written := private.Next != nil
	if written && run.versionsFixed && private.Next.Version.Compare(shared.Current().Version) <= 0 {
		return true
	}
	boundToClaim := g.frozenAt != 0 || (written && g.staged != nil)
	if boundToClaim && !sameCommit(private, shared) {
		return true
	}
	return !private.SameAs(visible, g.w.now)
}

// sameCommit reports whether two copies of a key have the same claim, and the same last commit under it.
func sameCommit(a, b *cache.Key) bool { return a.Claim() == b.Claim() && a.Seq == b.Seq }

// visibleToMerge returns a shared key's entry at the moment when the run takes effect.
func (g *background) visibleToMerge(tx *Tx, shared *cache.Key) *kv.Entry {
	if g.frozenAt != 0 {
		return cache.VisibleAt(shared.Current(), g.frozenAt)
	}
	return tx.visible(shared)
}

// merge makes a run's writes those of a batch if its keys and trees are unchanged, and otherwise aborts tx.
func (g *background) merge(tx *Tx, m *merge) {
	g.install(tx, m.keys)
	var changed []string
	for _, private := range m.keys {
		shared := tx.key(private.Entry.Key)
		if tx.ending() == endForeign && len(m.keys) > minKeys { // More keys could leave during each pull.
			tx.err = g.conflictOn([]string{private.Name()})
		}
		if tx.err != nil {
			return
		}
		unwritable := m.run.versionsFixed && shared.StaysBelow(private.Next, tx.w.began)
		if g.stale(m.run, private, shared, g.visibleToMerge(tx, shared)) || unwritable {
			changed = append(changed, private.Name())
		}
	}
	if len(changed) > 0 || g.view.Changed() {
		g.changed = append(g.changed, changed...)
		tx.Abort(errConflict)
		return
	}

	c := tx.w.cache
	for _, private := range m.keys {
		mergeKey(tx, m, private, c.Keys[string(private.Entry.Key)])
	}
	for _, private := range g.w.pages {
		shared := c.Pages[string(private.Entry.Key)]
		if shared == nil {
			shared = private.Copy()
			c.AddPage(shared)
		}
		tx.pages().write(shared, private.Next)
	}
	if m.run.block != nil {
		tx.Block(m.run.block)
	}
}

func mergeKey(tx *Tx, m *merge, private, shared *cache.Key) {
	if private.Pinned {
		shared.Pinned = true
	}
	if private.Next == nil {
		return
	}
	next := *private.Next
	if !m.run.versionsFixed {
		next.Version = shared.NextVersion(tx.w.epoch, tx.w.now, m.began)
	}
	tx.quiet = private.Waker == 0
	tx.writeKey(shared, &next)
}
