package txn

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// This file has the steps by which a background run commits. They run on its own goroutine.

const (
	// A run that writes more than stageWrites keys and pages stages them, whatever their size.
	stageWrites = 16 * maxKeys
	// claimsPerStep is how many keys a run claims in one batch at first.
	claimsPerStep = 128
	// quickStep is the duration below which such a step may double, because other requests hardly notice it.
	quickStep = 40 * time.Millisecond
)

// runSummary is all that the way of committing depends on.
type runSummary struct {
	// keys counts the keys that the run has used, and writes the keys and pages that it has written.
	keys, writes int
	// writtenBytes is the size of its writes. totalBytes also includes what it has read, and its answer.
	writtenBytes, totalBytes int
	// readOnly is set unless it writes, blocks, or needs a claim to stay.
	readOnly bool
	// simultaneous is set if it has read all its keys at one moment.
	simultaneous bool
	// discarded is set if it no longer has all the values that it has read.
	discarded bool
	// frozen is set if it froze its keys before its program ran.
	frozen bool
	// hasRanges is set if it depends on a range.
	hasRanges bool
}

// commitPlan says which steps a run takes to commit, in the order of the fields.
type commitPlan struct {
	// unclaimed is how many of its keys the run may leave for the merge to claim.
	unclaimed int
	// stage makes the run write its own journal segments.
	stage bool
	// validateAside makes the run freeze and validate its keys itself, so that only their users wait.
	validateAside bool
	// merge is unset if the run has taken effect already, so that the last batch only checks the epoch.
	merge bool
	// keepCPU makes the run keep its CPU during the last batch, which limits how many large steps share that.
	keepCPU bool
}

// planCommit returns the cheapest safe way to commit a run. stageBytes is Config.StageBytes.
func planCommit(s runSummary, stageBytes int) commitPlan {
	unmergeable := s.keys > maxKeys || s.discarded || s.frozen || s.hasRanges
	if s.readOnly && s.simultaneous && !s.hasRanges {
		return commitPlan{}
	}
	if s.readOnly && unmergeable {
		return commitPlan{validateAside: true}
	}
	plan := commitPlan{
		stage:         s.writtenBytes > stageBytes || s.writes > stageWrites,
		validateAside: unmergeable,
		merge:         true,
		keepCPU:       s.keys > minKeys || s.totalBytes > work.Free,
	}
	if !plan.stage && !plan.validateAside {
		plan.unclaimed = claimsPerStep / 2
	}
	return plan
}

func (g *background) summarize(run *Tx, answer Answer) runSummary {
	keys := g.w.keys
	pinned := slices.ContainsFunc(keys, func(k *cache.Key) bool { return k.Pinned })
	onlyReread := g.reread != nil && len(g.w.cache.Keys) == len(g.reread)
	return runSummary{
		keys:         len(keys),
		writes:       len(run.keyWrites) + len(run.pageWrites),
		writtenBytes: run.used.written,
		totalBytes:   run.used.read + run.used.written + answer.Len(),
		readOnly:     !run.wrote() && run.block == nil && !pinned,
		simultaneous: (len(keys) <= 1 && !g.locked) || onlyReread,
		discarded:    run.reply.discarded,
		hasRanges:    len(run.ranges) > 0,
	}
}

// commit submits the result of a run. It returns errConflict if the run must start again.
func (g *background) commit(run *Tx, answer Answer) error {
	summary := g.summarize(run, answer)
	if summary.discarded && !summary.readOnly {
		return errDiscarded
	}
	if g.frozenEarly {
		if err := g.confirmFreeze(run, summary.readOnly); err != nil {
			return err
		}
		summary.frozen = g.frozenEarly
	}
	storage.GroupByPartition(g.w.l.store, g.w.keys, (*cache.Key).StoredKey)
	plan := planCommit(summary, g.e.l.cfg.StageBytes)
	var m *merge
	var err error
	switch {
	case plan.merge:
		m, err = g.prepareMerge(run, plan)
	case plan.validateAside:
		err = g.validateAside(run, nil)
	}
	if err != nil {
		return err
	}

	last := &backgroundStep{final: true, body: func(tx *Tx) []byte {
		if m != nil {
			g.merge(tx, m)
		}
		if tx.err == nil {
			tx.damaged = run.damaged
			tx.publication = run.publication
		}
		return tx.Return(answer)
	}}
	if plan.keepCPU {
		return g.submit(last)
	}
	_ = g.task.Idle(func() { err = g.submit(last) }) // the step's outcome stands, even after the deadline
	return err
}

// prepareMerge takes the steps of a plan that precede the merge.
func (g *background) prepareMerge(run *Tx, plan commitPlan) (*merge, error) {
	if err := g.awaitWriteBack(run.used.written); err != nil {
		return nil, err
	}
	m := &merge{run: run, keys: g.w.keys, began: g.e.l.node.Now()}
	toClaim := selectKeys(g.w.keys, func(k *cache.Key) bool { return k.Next != nil || k.WantClaim })
	if plan.validateAside {
		m.keys = selectKeys(g.w.keys, needsFreezing)
		toClaim = m.keys
		if err := g.reserveTrees(m.keys); err != nil {
			return nil, err
		}
	}
	if g.claimsAreFresh() {
		m.began = g.w.began
		toClaim = selectKeys(toClaim, func(k *cache.Key) bool { return !k.Claimed() || k.Aging(m.began) })
	}
	if g.locked && len(selectKeys(toClaim, g.expectedOnlyRead)) > maxKeys {
		return nil, errConflict // The next attempt claims them before it makes their writers wait.
	}
	if err := g.claimAll(toClaim, plan.unclaimed); err != nil {
		return nil, err
	}
	if plan.stage {
		if err := g.stage(run, m.began); err != nil {
			return nil, err
		}
	}
	if plan.validateAside {
		if err := g.validateAside(run, m.keys); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// expectedOnlyRead reports whether the attempt has locked a key without claiming it.
func (g *background) expectedOnlyRead(k *cache.Key) bool {
	use, wanted := g.wanted[string(k.Entry.Key)]
	return wanted && !use.written && !k.Claimed()
}

func selectKeys(keys []*cache.Key, selected func(*cache.Key) bool) []*cache.Key {
	return slices.DeleteFunc(slices.Clone(keys), func(k *cache.Key) bool { return !selected(k) })
}

// needsClaim reports whether a run can commit only with a claim on a key.
func needsClaim(k *cache.Key) bool { return k.Next != nil || k.WantClaim || k.Pinned }

// needsFreezing reports whether a run that writes must freeze and merge a key. A tree's key stands for its pages.
func needsFreezing(k *cache.Key) bool { return needsClaim(k) || collection.TreeOf(&k.Entry) != 0 }

// awaitWriteBack holds a large commit back while the journal is long.
func (g *background) awaitWriteBack(writtenBytes int) error {
	for busy := writtenBytes > storage.ChunkBytes; busy; {
		if err := g.call(func(context.Context) { busy = g.e.writer.Busy() }); err != nil {
			return err
		}
		if busy {
			if err := g.task.Idle(func() { sleep.For(g.ctx, 20*time.Millisecond) }); err != nil {
				return err
			}
		}
		if _, err := g.task.Yield(); err != nil {
			return err
		}
	}
	return nil
}

// claimAll claims keys in steps, until at most a number of them are left.
func (g *background) claimAll(keys []*cache.Key, left int) error {
	p := newPace()
	for len(keys) > left {
		part := nextPart(keys, p.keys)
		keys = keys[len(part):]
		began := time.Now()
		if err := g.submit(newStep(func(tx *Tx) { g.claim(tx, part) })); err != nil {
			return err
		}
		p.observe(time.Since(began))
		if _, err := g.task.Yield(); err != nil {
			return err
		}
	}
	return nil
}

// nextPart returns the first keys, up to a number, whose values are few enough for one step.
func nextPart(keys []*cache.Key, most int) []*cache.Key {
	n := 0
	for size := 0; n < min(len(keys), most) && size < storage.ChunkBytes; n++ {
		size += len(keys[n].Entry.Value)
	}
	return keys[:n]
}

// pace sizes the steps in which a background run claims its keys. Other requests wait for each step. So
// steps grow only while they are quick, or while more keys hardly make them slower, as when round trips dominate.
type pace struct {
	// keys is the size of the next step.
	keys     int
	shortest time.Duration
}

func newPace() pace { return pace{keys: claimsPerStep, shortest: math.MaxInt64} }

func (p *pace) observe(took time.Duration) {
	p.shortest = min(p.shortest, took)
	switch {
	case took > 2*max(p.shortest, quickStep):
		p.keys = max(p.keys/2, claimsPerStep)
	case took <= max(p.shortest+p.shortest/2, quickStep):
		p.keys = min(2*p.keys, maxKeys)
	}
}

// stage stores the run's changes in segments of the journal, so that the batch which commits them does not have to.
// That fixes their versions, and the claims that they depend on. began is when the run started to claim its keys.
func (g *background) stage(run *Tx, began int64) error {
	var refused error
	if err := g.call(func(context.Context) { refused = g.fixWrites(run, began) }); err != nil {
		return err
	}
	if refused != nil {
		return refused
	}
	items := g.w.cache.Changes(g.w.keys, g.w.pages)
	var segments format.Span
	err := g.call(func(context.Context) {
		segments = g.e.journal.NewSpan(items.Len())
		g.staged = &segments
		g.e.backgrounds.staging++
	})
	if err != nil {
		return err
	}
	if stopped := g.task.Idle(func() { err = journal.StoreSpan(g.ctx, g.w.l.store, segments, items) }); stopped != nil {
		return stopped
	}
	if err != nil {
		return journalFailure(err)
	}
	return nil
}

// validateAside freezes some claimed keys, and checks that all keys and ranges were as the run has read them at that moment.
func (g *background) validateAside(run *Tx, toFreeze []*cache.Key) error {
	tookEffect := g.w.now
	if !g.frozenEarly {
		tookEffect = g.e.l.node.Now()
	}
	var refused error
	if err := g.call(func(context.Context) { refused = g.freeze(run, toFreeze) }); err != nil {
		return err
	}
	if refused != nil {
		return refused
	}
	g.task.SetUrgent(g.locked || len(toFreeze) > 0)
	store := g.w.l.store
	began := time.Now()
	if err := g.validateRanges(run, tookEffect); err != nil {
		return err
	}
	locksReads := g.locked
	var changed []string
	for part := range slices.Chunk(g.w.keys, storage.RoundTripOps) {
		if locksReads && time.Since(began) > maxLockedValidation {
			locksReads = false
			if err := g.callIfActive(func() { g.unlockUpTo(lockWrites) }); err != nil {
				return err
			}
		}
		var results []kv.Result
		err := g.task.Idle(func() {
			store.Before(StepValidateAside)
			results = store.DoAll(g.ctx, versionReads(part))
		})
		if err != nil {
			return err
		}
		if _, err := g.task.Yield(); err != nil {
			return err
		}
		for i, k := range part {
			if err := storage.ReadError(&results[i]); err != nil {
				return format.NotApplied(err)
			}
			if !unchanged(k, &results[i]) && !g.stayedMissing(k, &results[i]) {
				changed = append(changed, k.Name())
			}
		}
		if len(changed) > 0 {
			break
		}
	}
	return g.conflictOn(changed)
}

// stayedMissing reports whether a read shows that an unclaimed key has been missing since the attempt began. The
// version of a key without an entry is its GC threshold. A recent one could hide a write and a delete.
func (g *background) stayedMissing(k *cache.Key, r *kv.Result) bool {
	if k.Claimed() || k.Entry.Live(g.w.now) || k.Private.VersionRead {
		return false
	}
	v := storage.VersionOf(r)
	return !v.Written() && v.Time <= kv.Reading(g.tombstonesSince)
}
