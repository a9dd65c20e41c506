package txn

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/data/collection"
)

// Locks keep a background run from repeating a conflict. They only give it priority: its merge still
// checks what it has read, so safety does not depend on them until the run freezes its keys.

// locked reports whether a run other than g has locked a key.
func (all *backgrounds) locked(key []byte, g *background) bool {
	if len(all.locks) == 0 {
		return false
	}
	holder := all.locks[string(key)]
	return holder != nil && holder != g
}

// lock locks and claims the keys that earlier attempts have found changed.
func (g *background) lock() (err error) {
	if len(g.wanted) == 0 {
		return nil
	}
	if time.Until(g.template.deadline) < g.took { // it would hold up others in vain
		return work.ErrDeadline
	}
	keys := slices.Collect(maps.Keys(g.wanted))
	if stopped := g.task.Idle(func() {
		err = g.submit(&step{locks: keys}, nil)
		g.task.SetUrgent(true)
	}); stopped != nil || err != nil {
		return errors.Join(stopped, err)
	}
	for pace := newPace(); len(keys) > 0; {
		part := keys[:min(len(keys), pace.keys)]
		if err := pace.submit(g, func(tx *Tx) { g.claimContended(tx, part) }); err != nil {
			return err
		}
		keys = keys[len(part):]
	}
	g.lockedUntil = time.Now().Add(2*g.took + lockGrace)
	return nil
}

// lockGrace allows for a second attempt that has more to do than the first.
const lockGrace = 250 * time.Millisecond

// want adds to the keys to lock: those that have changed, or all that the run has used if they are few
// or the cause is not known. If the changes are scattered, the next ones will be elsewhere, so it adds all
// that the run writes, unless locking so many would make their writers time out.
func (g *background) want(changed []*slot) {
	first := g.wanted == nil
	if g.reread = nil; first {
		g.wanted = map[string]bool{}
	}
	writes := slices.ContainsFunc(g.w.keys, func(s *slot) bool { return s.next != nil || s.wantClaim || s.pinned })
	if first && !writes && len(g.w.keys) <= maxKeys && g.w.cache.keyBytes <= batchBytes {
		for _, s := range g.w.keys {
			g.reread = append(g.reread, string(s.entry.Key))
		}
	}
	const scattered, maxLocked = 8, 8 * maxKeys
	if len(changed) == 0 || len(g.w.keys) <= claimsPerStep {
		changed = slices.Concat(changed, g.w.keys)
	} else if len(g.wanted)+len(changed) >= scattered && len(g.w.keys) <= maxLocked {
		changed = slices.Concat(changed, slices.DeleteFunc(slices.Clone(g.w.keys), func(s *slot) bool { return s.next == nil }))
	}
	for _, s := range changed {
		g.wanted[string(s.entry.Key)] = true
	}
}

// reserveTrees locks the large collections that a run is about to claim many keys for, such as a queue that it
// deletes. Other background runs then wait for it instead of repeating its work, as a resent script would.
func (g *background) reserveTrees(keys []*slot) error {
	var taken []*slot
	if err := g.call(func(context.Context) {
		all := &g.e.backgrounds
		for _, s := range keys {
			switch key := string(s.entry.Key); {
			case g.landed, s.next == nil, collection.TreeOf(&s.entry) == 0:
			case all.locked(s.entry.Key, g):
				taken = append(taken, s)
			default:
				all.locks[key], g.locks, g.reserving = g, append(g.locks, key), true
			}
		}
	}); err != nil {
		return err
	}
	return g.conflictOn(taken)
}

// reserved reports whether a background run other than g must wait before it reads a key.
func (all *backgrounds) reserved(key []byte, g *background) bool {
	return all.frozen(key, g) || all.locked(key, g) && all.locks[string(key)].reserving
}

// takeLocks takes all of a step's locks, or none.
func (s *step) takeLocks() bool {
	all := &s.e.backgrounds
	if slices.ContainsFunc(s.locks, func(key string) bool { return all.locks[key] != nil }) {
		return false
	}
	for _, key := range s.locks {
		all.locks[key] = s.background
	}
	s.background.locks = append(s.background.locks, s.locks...)
	return true
}

func (g *background) unlock() {
	if len(g.locks) == 0 {
		return
	}
	for _, key := range g.locks {
		delete(g.e.backgrounds.locks, key)
	}
	g.locks, g.frozen, g.reserving = nil, false, false
	g.e.clients.unpark()
}
