package txn

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/txn/cache"
)

// lockMode says whom a lock of a background run excludes. Each mode also excludes what the lower ones do.
type lockMode uint8

const (
	// lockWrites parks the requests that write a key. It keeps a run from repeating a conflict, but only gives it
	// priority: the merge still checks what the run has read.
	lockWrites lockMode = iota + 1
	// lockReserved also makes other background runs wait before they read a key.
	lockReserved
	// lockFrozen also parks the requests that read a key. The run has taken effect, and is about to be merged.
	// Safety depends on this mode alone.
	lockFrozen
)

const (
	// lockGrace allows for a second attempt that has more to do than the first.
	lockGrace = 250 * time.Millisecond
	// maxLockedValidation is how long a validation may hold up the writers of keys that the run has only read.
	maxLockedValidation = 2 * time.Second
)

// keyLock is the lock on a key. The zero value means that there is none.
type keyLock struct {
	holder *background
	mode   lockMode
}

// excludes reports whether a run other than g, which may be nil, has locked a key in at least the given mode.
func (all *backgrounds) excludes(mode lockMode, key []byte, g *background) bool {
	if len(all.locks) == 0 {
		return false
	}
	l := all.locks[string(key)]
	return l.holder != g && l.mode >= mode
}

// lock gives the run the lock on a key that no other run has. It runs on the executor's goroutine.
func (g *background) lock(key string, mode lockMode) {
	locks := g.e.backgrounds.locks
	before := locks[key]
	if before.holder == nil {
		g.locks = append(g.locks, key)
	}
	locks[key] = keyLock{g, max(before.mode, mode)}
}

// unlock releases all locks of the run, and lets the parked requests try again. It runs on the executor's goroutine.
func (g *background) unlock() {
	g.frozenAt = 0
	g.stopAwaitingLocks()
	g.unlockRanges()
	g.unlockUpTo(lockFrozen)
}

// unlockUpTo releases the run's locks of a mode and of the lower ones. It runs on the executor's goroutine.
func (g *background) unlockUpTo(mode lockMode) {
	locks := g.e.backgrounds.locks
	var kept []string
	for _, key := range g.locks {
		if locks[key].mode > mode {
			kept = append(kept, key)
		} else {
			delete(locks, key)
		}
	}
	if len(kept) < len(g.locks) {
		g.e.sessions.Unpark()
	}
	g.locks = kept
}

// thaw lets others read the run's frozen keys again. It runs on the executor's goroutine.
func (g *background) thaw() {
	g.frozenAt = 0
	for _, key := range g.locks {
		g.e.backgrounds.locks[key] = keyLock{g, lockWrites}
	}
	g.e.sessions.Unpark()
}

// takeLocks locks all keys against writes, or none. Many keys might never be free together, so later runs cannot
// take those that such a run is waiting for. It runs on the executor's goroutine.
func (g *background) takeLocks(keys []string) bool {
	if len(keys) == 0 {
		return true
	}
	all := &g.e.backgrounds
	if slices.ContainsFunc(keys, g.mustAwaitLock) {
		if len(keys) > claimsPerStep && !slices.Contains(all.awaitingLocks, g) {
			all.awaitingLocks = append(all.awaitingLocks, g)
		}
		return false
	}
	g.stopAwaitingLocks()
	for _, key := range keys {
		g.lock(key, lockWrites)
	}
	return true
}

// mustAwaitLock reports whether another run has the lock on a key or its range, or comes first for it.
func (g *background) mustAwaitLock(key string) bool {
	all := &g.e.backgrounds
	if all.ranges.excludes([]byte(key), g) {
		return true
	}
	for _, earlier := range all.awaitingLocks {
		if earlier == g || all.ranges.holder == g {
			break
		}
		if _, wanted := earlier.wanted[key]; wanted {
			return true
		}
	}
	return all.locks[key].holder != nil
}

func (g *background) stopAwaitingLocks() {
	all := &g.e.backgrounds
	if at := slices.Index(all.awaitingLocks, g); at >= 0 {
		all.awaitingLocks = slices.Delete(all.awaitingLocks, at, at+1)
		g.e.sessions.Unpark()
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
