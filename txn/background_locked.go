package txn

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// This file prepares a locked attempt, which other writers do not invalidate. Reading and claiming the keys takes most
// of the time, so that happens before they are locked. Meanwhile their writes go through the executor, which keeps
// the new values in its cache.

// expiryWindow is how soon a key must expire for a locked attempt to prepare for that, in milliseconds.
const expiryWindow = 5000

// prepareLocked fills the workspace with the wanted keys, and locks them. ctx ends with the attempt.
func (g *background) prepareLocked(ctx context.Context) error {
	if time.Until(g.template.Deadline) < g.took { // It would hold up others in vain.
		return work.ErrDeadline
	}
	p := &preparation{g: g, names: slices.Sorted(maps.Keys(g.wanted)), found: map[string]claim.ID{}}
	if err := g.task.Use(work.Data, len(p.names)*missBytes); err != nil {
		return err
	}
	err := g.idle(func() error {
		if err := g.awaitEarlierRuns(p.names); err != nil {
			return err
		}
		g.divert(ctx, p.names)
		return g.callIfActive(p.pin)
	})
	if err != nil {
		return err
	}
	began := time.Now()
	if err := p.read(); err != nil {
		return err
	}
	expected := max(g.took, time.Since(began))
	if err := p.claim(); err != nil {
		return err
	}
	if len(g.scanned) > 0 {
		if err := g.idle(g.scanAgain); err != nil {
			return err
		}
	}
	if err := g.idle(p.lock); err != nil {
		return err
	}
	g.lockedUntil = time.Now().Add(2*expected + lockGrace)
	return nil
}

// preparation is the state of prepareLocked.
type preparation struct {
	g     *background
	names []string
	// lastClaim is the number of the executor's last claim before the keys were read.
	lastClaim uint64
	// found has the claims that the read has found. foreign is set if one of them belongs to another journal.
	found   map[string]claim.ID
	foreign bool
	// writes is set if the run expects to write, and replacedBytes is the size of the values that it would replace.
	writes        bool
	replacedBytes int
}

// pin makes the executor keep what others write to the keys. It runs on the executor's goroutine.
func (p *preparation) pin() {
	e := p.g.e
	for _, name := range p.names {
		p.g.pin([]byte(name))
	}
	p.lastClaim = e.at.number.Mark(e.lastClaim)
}

// read reads the keys from the stores.
func (p *preparation) read() (err error) {
	g := p.g
	var keys storage.Misses
	for _, name := range p.names {
		keys.Add([]byte(name), storage.Key)
	}
	g.announced += keys.Len()
	began := time.Now()
	g.w.l.store.ReadInSteps(g.ctx, &keys, "", nil, func(ops []kv.Op, results []kv.Result) bool {
		err = p.add(ops, results)
		return err == nil
	})
	g.task.Exclude(began)
	g.times.Spend(work.Times{Replicas: time.Since(began)})
	return err
}

// add puts the keys of one round trip into the workspace.
func (p *preparation) add(ops []kv.Op, results []kv.Result) error {
	g := p.g
	for i := range results {
		if err := storage.ReadError(&results[i]); err != nil {
			return format.NotApplied(err)
		}
		k, found := cache.ReadKey(ops[i].Key, &results[i])
		if k.WantClaim {
			p.found[k.Name()] = found.ID
			p.foreign = p.foreign || found.ID.Foreign(g.w.journal)
			k.Private.Installed = true // A journal may have a newer value, so no batch may use this one.
		}
		if g.wanted[string(k.Entry.Key)].written {
			p.writes = true
			p.replacedBytes += len(k.Entry.Value)
		}
		if g.mayDiscard { // The value may share a frame with others, which would keep it in memory.
			k.Entry.Value = bytes.Clone(k.Entry.Value)
		}
		g.w.cache.AddKey(k)
	}
	if err := (backgroundMeter{g.task, g}).data(new(counts)); err != nil {
		return err
	}
	_, err := g.task.Yield()
	return err
}

// claim passes the keys through batches that need a claim, or that only a batch can read.
func (p *preparation) claim() error {
	g := p.g
	if isDeletion(&g.template.Request) && p.replacedBytes > maxDeletedBytes {
		return errDeletesTooMuch
	}
	if g.bypassed && p.foreign && g.w.journal != 0 { // Journal 0 takes even locked keys away.
		return format.ErrSpans
	}
	if p.writes && len(p.names) > maxKeys {
		if err := g.awaitWriteBack(p.replacedBytes + format.ListBytes(g.template.Args)); err != nil {
			return err
		}
	}

	began := time.Now()
	g.w.began = g.w.l.node.Now()
	var pending []*cache.Key
	err := g.callIfActive(func() {
		for _, name := range p.names {
			private := g.w.cache.Keys[name]
			p.dropIfStale(name, private)
			if p.needsBatch(private) {
				pending = append(pending, private)
			}
		}
	})
	if err != nil {
		return err
	}
	storage.GroupByPartition(g.w.l.store, pending, (*cache.Key).StoredKey)
	for len(pending) > 0 {
		// The steps are large, because each also waits for a batch of diverted writes.
		part := nextPart(pending, storage.RoundTripOps)
		pending = pending[len(part):]
		step := newStep(func(tx *Tx) { p.claimInBatch(tx, part) })
		step.waitsForLocks = true
		if err := g.await(step); err != nil {
			return err
		}
	}
	// A renewal of the claims would leave the first of them as old as this.
	g.claimsFreshUntil = time.Now().Add(max(time.Since(began), skew.ClaimAge/2))
	return nil
}

// dropIfStale drops the executor's copy of a key if the read has shown that a plain write has replaced it.
func (p *preparation) dropIfStale(name string, private *cache.Key) {
	e := p.g.e
	shared := e.cache.Keys[name]
	if shared == nil || shared.Leaving() {
		return
	}
	switch {
	case !shared.Claimed():
		if shared.Stored != private.Stored {
			e.cache.DropKey(shared)
		}
	case shared.Claim().Number <= p.lastClaim && shared.Claim() != p.found[name]:
		e.cache.DropKey(shared)
		e.sessions.Changed(shared.Entry.Key)
	}
}

// needsBatch reports whether a key must pass through a batch. It runs on the executor's goroutine.
func (p *preparation) needsBatch(private *cache.Key) bool {
	g := p.g
	held := g.e.heldKey(private.Entry.Key)
	if held == nil {
		return private.WantClaim || p.wantsClaim(private)
	}
	needsRenewal := g.wanted[string(private.Entry.Key)].written && held.Aging(g.w.began)
	return needsRenewal || !g.e.mayShare(held)
}

// wantsClaim reports whether a key should be claimed. A claim costs two writes, so a key that is only read gets one
// only if its diversion may not keep its stored version from changing.
func (p *preparation) wantsClaim(private *cache.Key) bool {
	g := p.g
	use := g.wanted[string(private.Entry.Key)]
	switch {
	case use.written, use.changed, g.bypassed, len(p.names) <= claimsPerStep:
		return true
	case collection.TreeOf(&private.Entry) != 0, expiresSoon(private, g.w.began):
		return true
	}
	return p.foreign && !g.e.isHome(private.Entry.Key)
}

func expiresSoon(k *cache.Key, now int64) bool {
	return !k.Entry.Deleted && !k.Entry.Live(now+expiryWindow)
}

// claimInBatch is the body of a step of claim.
func (p *preparation) claimInBatch(tx *Tx, keys []*cache.Key) {
	g := p.g
	keys = selectKeys(keys, p.needsBatch) // Other requests have claimed some meanwhile.
	g.install(tx, keys)
	var used []*cache.Key
	for _, private := range keys {
		var shared *cache.Key
		if p.wantsClaim(private) {
			shared = g.claimKey(tx, private.Entry.Key)
		} else {
			shared = tx.key(private.Entry.Key)
		}
		if shared != nil {
			used = append(used, shared)
		}
	}
	loadTrees(tx, used)
}

// lock locks the keys, and brings the workspace up to date.
func (p *preparation) lock() error {
	g := p.g
	defer g.task.SetUrgent(true)
	if isQueued(len(p.names)) { // It overtakes no writers: those that the previous run had parked have run by now.
		err := g.callIfActive(func() {
			if g.takeLocks(p.names) {
				p.start()
			}
		})
		if err != nil || g.locked {
			return err
		}
	}
	if err := g.submit(&backgroundStep{locks: p.names}); err != nil {
		return err
	}
	return g.callIfActive(p.start)
}

// start completes the preparation once the keys are locked. It runs on the executor's goroutine.
func (p *preparation) start() {
	g := p.g
	g.locked = true
	g.w.now = g.e.now()
	if !g.claimsAreFresh() {
		g.w.began = g.w.l.node.Now()
	}
	p.refresh()
	p.freezeIfExpiring()
}

// claimsAreFresh reports whether the attempt may commit under the claims of its preparation without renewing them.
// A write's version is as old as its claim.
func (g *background) claimsAreFresh() bool { return time.Now().Before(g.claimsFreshUntil) }

// refresh replaces the keys that the executor knows better than the stores. It removes those that are still in doubt,
// so that the program fetches them. It runs on the executor's goroutine.
func (p *preparation) refresh() {
	g := p.g
	c := g.w.cache
	var newer []*cache.Key
	for _, name := range p.names {
		private := c.Keys[name]
		shared := g.e.cache.Keys[name]
		isHeld := shared != nil && shared.State() == cache.Held
		if !isHeld && isSelfContained(private) {
			continue
		}
		c.DropKey(private)
		c.KeyBytes -= private.Size()
		if shared != nil && g.e.mayShare(shared) {
			newer = append(newer, shared)
		}
	}
	g.receive(newer)
}

// isSelfContained reports whether a key was read without a claim and without a tree.
func isSelfContained(k *cache.Key) bool { return !k.WantClaim && collection.TreeOf(&k.Entry) == 0 }

// mayShare reports whether a run that will validate a cached key may use it without a batch.
func (e *executor) mayShare(k *cache.Key) bool {
	if !k.Claimed() {
		return isSelfContained(k)
	}
	tree := collection.TreeOf(&k.Entry)
	return !k.Leaving() && (tree == 0 || e.knownToOwn(tree))
}

// freezeIfExpiring makes a run on many keys take effect before its program runs, if one of them is about to expire.
// No lock prevents an expiry, and each attempt could meet another one. It runs on the executor's goroutine.
func (p *preparation) freezeIfExpiring() {
	g := p.g
	keys := slices.Collect(maps.Values(g.w.cache.Keys))
	expiring := slices.ContainsFunc(keys, func(k *cache.Key) bool { return expiresSoon(k, g.w.now) })
	if !expiring || len(keys) <= claimsPerStep {
		return
	}
	for _, private := range selectKeys(keys, (*cache.Key).Claimed) {
		name := private.Name()
		private.Seq = g.e.cache.Keys[name].Seq
		if g.wanted[name].written || (p.writes && needsFreezing(private)) {
			g.lock(name, lockFrozen)
		}
	}
	g.frozenAt = g.w.now
	g.frozenStamp = g.e.listings.Stamp()
	g.frozenEarly = true
}

// confirmFreeze undoes freezeIfExpiring unless the program has used and written only the expected keys.
func (g *background) confirmFreeze(run *Tx, readOnly bool) error {
	unfrozen := func(k *cache.Key) bool {
		return needsFreezing(k) && g.e.backgrounds.locks[string(k.Entry.Key)] != keyLock{g, lockFrozen}
	}
	return g.callIfActive(func() {
		readsAsExpected := len(g.requested) == 0 && !g.scannedLate && run.block == nil && !g.view.Changed()
		writesAsExpected := readOnly || !slices.ContainsFunc(g.w.keys, unfrozen)
		g.frozenEarly = g.frozenAt != 0 && readsAsExpected && writesAsExpected
		if !g.frozenEarly {
			g.thaw()
		}
	})
}

// effectiveTime returns the time by which the run's keys count as expired.
func (g *background) effectiveTime(now int64) int64 { return cmp.Or(g.frozenAt, now) }
