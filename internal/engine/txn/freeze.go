package txn

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// A run on more than maxKeys keys is validated beside the batches, so that only the users of its keys wait.
// It takes effect when it freezes the keys that it will merge: no other request can read or write those
// until then. A blind write that replaces a claim after that moment is ordered after the run.

// frozen reports whether a run other than g has frozen a key.
func (all *backgrounds) frozen(key []byte, g *background) bool {
	return all.locked(key, g) && all.locks[string(key)].frozen
}

// needsMerge reports whether a run that writes must freeze and merge a key. A tree's key stands for its pages.
func (s *slot) needsMerge() bool {
	return s.next != nil || s.wantClaim || s.pinned || collection.TreeOf(&s.entry) != 0
}

// validateAside freezes some claimed keys, and checks that all keys were as the run has read them at that moment.
func (g *background) validateAside(run *Tx, freeze []*slot) (err error) {
	if stopped := g.call(func(context.Context) { err = g.freeze(run, freeze) }); stopped != nil {
		return stopped
	}
	if err != nil {
		return err
	}
	g.task.SetUrgent(len(freeze) > 0)
	var changed []*slot
	for part := range slices.Chunk(g.w.keys, 3*chunkOps) {
		var results []kv.Result
		if err := g.task.Idle(func() {
			g.w.l.cfg.Step(StepValidateAside)
			results = g.w.l.doAll(g.ctx, validationOps(part))
		}); err != nil {
			return err
		}
		if _, err := g.task.Yield(); err != nil {
			return err
		}
		for i, s := range part {
			if err := readError(&results[i]); err != nil {
				return notApplied(err)
			}
			if !g.intact(s, &results[i]) {
				changed = append(changed, s)
			}
		}
	}
	return g.conflictOn(changed)
}

// freeze compares the run's keys with the executor's claims, and records those that agree. Any other key is
// validated by its stored version, which a claim would have changed. It runs between batches.
func (g *background) freeze(run *Tx, keys []*slot) error {
	e, all := g.e, &g.e.backgrounds
	if g.landed {
		return ErrUnblocked
	}
	var changed []*slot
	now := e.journal.monotonic(e.l.node.Now())
	for _, p := range g.w.keys {
		s := e.cache.keys[string(p.entry.Key)]
		held := s != nil && s.held() && !s.releasing && !g.stale(run, p, s, visibleAt(&s.entry, now))
		switch {
		case all.frozen(p.entry.Key, g), g.snapshot.changed && collection.TreeOf(&p.entry) != 0,
			!held && (p.held() || p.entry.Live(g.w.now) != p.entry.Live(now)):
			changed = append(changed, p)
		case held:
			p.claim, p.seq = s.claim, s.seq
			g.pin(p.entry.Key)
		}
	}
	for _, p := range keys {
		if !p.held() || all.locked(p.entry.Key, g) {
			changed = append(changed, p)
		}
	}
	if err := g.conflictOn(changed); err != nil {
		return err
	}
	for _, p := range keys {
		key := string(p.entry.Key)
		all.locks[key], g.locks = g, append(g.locks, key)
	}
	g.frozen = len(keys) > 0
	return nil
}

// intact reports whether a read shows that nobody has replaced a key's claim, or else written the key.
func (g *background) intact(s *slot, r *kv.Result) bool {
	if s.held() {
		c, _ := claim.Parse(&r.Entry)
		return c.ID == s.claim
	}
	// The version of a key without an entry is its GC threshold. A recent one could hide a write and a delete.
	v := storedVersion(r)
	return v == s.stored || !v.Written() && !s.entry.Live(g.w.now) && !s.versionRead && v.Time <= kv.Reading(g.since)
}

// conflictOn returns errConflict if any keys have changed, and makes the next attempt lock them.
func (g *background) conflictOn(changed []*slot) error {
	if len(changed) == 0 {
		return nil
	}
	g.want(changed)
	return errConflict
}
