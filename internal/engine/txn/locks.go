package txn

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/engine/txn/cache"
)

// lockMode says whom the locks of a background run exclude. Each mode also excludes what the lower ones do. All
// locks of a run have one mode, which only rises until they are released together.
type lockMode uint8

const (
	unlocked lockMode = iota
	// lockWrites parks the requests that write a key. It keeps a run from repeating a conflict, but only gives it
	// priority: the merge still checks what the run has read.
	lockWrites
	// lockReserved also makes other background runs wait before they read a key.
	lockReserved
	// lockFrozen also parks the requests that read a key. The run has taken effect, and is about to be merged.
	// Safety depends on this mode alone.
	lockFrozen
)

// lockGrace allows for a second attempt that has more to do than the first.
const lockGrace = 250 * time.Millisecond

// excludes reports whether a run other than g, which may be nil, has locked a key in at least the given mode.
func (all *backgrounds) excludes(mode lockMode, key []byte, g *background) bool {
	if len(all.locks) == 0 {
		return false
	}
	holder := all.locks[string(key)]
	return holder != nil && holder != g && holder.lockMode >= mode
}

// lock gives the run the lock on a key that no other run has. It runs on the executor's goroutine.
func (g *background) lock(key string, mode lockMode) {
	g.e.backgrounds.locks[key] = g
	g.locks = append(g.locks, key)
	g.lockMode = max(g.lockMode, mode)
}

// unlock releases all locks of the run, and lets the parked requests try again. It runs on the executor's goroutine.
func (g *background) unlock() {
	if g.lockMode == unlocked {
		return
	}
	for _, key := range g.locks {
		delete(g.e.backgrounds.locks, key)
	}
	g.locks = nil
	g.lockMode = unlocked
	g.e.sessions.Unpark()
}

// takeLocks locks all keys against writes, or none. It runs on the executor's goroutine.
func (g *background) takeLocks(keys []string) bool {
	if slices.ContainsFunc(keys, func(key string) bool { return g.e.backgrounds.locks[key] != nil }) {
		return false
	}
	for _, key := range keys {
		g.lock(key, lockWrites)
	}
	return true
}

// lockWanted locks and claims the keys that earlier attempts have found changed.
func (g *background) lockWanted() error {
	if len(g.wanted) == 0 {
		return nil
	}
	if time.Until(g.template.Deadline) < g.took { // it would hold up others in vain
		return work.ErrDeadline
	}
	keys := slices.Collect(maps.Keys(g.wanted))
	var err error
	stopped := g.task.Idle(func() {
		err = g.submit(&backgroundStep{locks: keys})
		g.task.SetUrgent(true)
	})
	if err := errors.Join(stopped, err); err != nil {
		return err
	}
	p := newPace()
	for len(keys) > 0 {
		part := keys[:min(len(keys), p.keys)]
		keys = keys[len(part):]
		if err := g.submitPaced(&p, func(tx *Tx) { g.claimContended(tx, part) }); err != nil {
			return err
		}
	}
	g.lockedUntil = time.Now().Add(2*g.took + lockGrace)
	return nil
}

// conflictOn returns errConflict if any keys have changed, and makes the next attempt lock them.
func (g *background) conflictOn(changed []string) error {
	if len(changed) == 0 {
		return nil
	}
	g.want(changed)
	return errConflict
}

// want adds to the keys to lock: those that have changed, or all that the run has used if they are few
// or the cause is not known. If the changes are scattered, the next ones will be elsewhere, so it adds all
// that the run writes, unless locking so many would make their writers time out.
func (g *background) want(changed []string) {
	const (
		scattered = 8
		maxLocked = 8 * maxKeys
	)
	used := g.w.keys
	g.reread = nil
	if g.wanted == nil {
		g.wanted = map[string]bool{}
		g.planReread()
	}
	all := len(changed) == 0 || len(used) <= claimsPerStep
	written := len(g.wanted)+len(changed) >= scattered && len(used) <= maxLocked
	for _, name := range changed {
		g.wanted[name] = true
	}
	for _, k := range used {
		if all || written && k.Next != nil {
			g.wanted[k.Name()] = true
		}
	}
}

// planReread makes the next attempt get the keys from one batch, if the run has only read and they fit into one.
func (g *background) planReread() {
	used := g.w.keys
	if len(used) > maxKeys || g.w.cache.KeyBytes > batchBytes || slices.ContainsFunc(used, needsClaim) {
		return
	}
	for _, k := range used {
		g.reread = append(g.reread, k.Name())
	}
}

// reserveTrees locks the large collections that a run is about to claim many keys for, such as a queue that it
// deletes. Other background runs then wait for it instead of repeating its work, as a resent script would.
func (g *background) reserveTrees(keys []*cache.Key) error {
	var taken []string
	err := g.call(func(context.Context) {
		for _, k := range keys {
			switch {
			case g.finished, k.Next == nil, collection.TreeOf(&k.Entry) == 0:
			case g.e.backgrounds.excludes(lockWrites, k.Entry.Key, g):
				taken = append(taken, k.Name())
			default:
				g.lock(k.Name(), lockReserved)
			}
		}
	})
	if err != nil {
		return err
	}
	return g.conflictOn(taken)
}
