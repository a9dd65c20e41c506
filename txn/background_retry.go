package txn

import (
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
)

// This file decides which keys the next attempt of a background run protects against other writers, and how.

// keyUse is what a run expects of a key.
type keyUse struct {
	// written is set if the run will need a claim to commit.
	written bool
	// changed is set if the key has caused a conflict.
	changed bool
}

// contention is what a background run has learned from its conflicts.
type contention struct {
	conflicts int
	// wanted has the keys that the next attempt locks. If reread is set, it gets them from one batch instead.
	wanted map[string]keyUse
	reread []string
	// scanned has the scans of the previous attempt, and rangeConflicts counts the attempts that have found a range changed.
	scanned        rangeScans
	rangeConflicts int
	// bypassed is set once a key has changed although the run had locked it.
	bypassed bool
	// mayDiscard is set if the program has called [Tx.ReadOnly].
	mayDiscard bool
	// sawDamage is set once an attempt has found a page missing.
	sawDamage bool
}

// declaredKeys returns the keys of a command such as MGET or MSET if they are too many for a batch, and otherwise nil.
// Even the first attempt locks them: any writer that has to wait for that would have caused a conflict.
func declaredKeys(r *format.Request) map[string]keyUse {
	count := len(r.Args) / argsPerOperation
	if r.Program != format.MultiKeyProgram || count <= maxKeys {
		return nil
	}
	keys := make(map[string]keyUse, count)
	for op := range slices.Chunk(r.Args[:count*argsPerOperation], argsPerOperation) {
		kind := string(op[0])
		keys[string(op[1])] = keyUse{written: kind == multiSet || kind == multiDelete}
	}
	return keys
}

// conflictOn returns errConflict if any keys have changed, and records them.
func (g *background) conflictOn(changed []string) error {
	if len(changed) == 0 {
		return nil
	}
	g.changed = append(g.changed, changed...)
	return errConflict
}

// planRetry chooses the keys of the next attempt after a conflict: those that this one has used, and all that
// have ever changed.
func (g *background) planRetry() {
	next := map[string]keyUse{}
	if !g.completed { // The program may not have reached all its keys.
		for _, name := range g.requested {
			next[name] = keyUse{}
		}
	}
	for name, use := range g.wanted {
		if use.changed || !g.completed {
			next[name] = use
		}
	}
	for _, k := range g.w.keys {
		name := k.Name()
		use := next[name]
		use.written = use.written || needsClaim(k)
		next[name] = use
	}
	for _, name := range g.changed {
		if _, wanted := g.wanted[name]; wanted && g.locked {
			g.bypassed = true
		}
		use := next[name]
		use.changed = true
		next[name] = use
	}

	g.conflicts++
	g.wanted = next
	g.reread = nil
	if len(g.w.scans) > 0 {
		g.scanned = g.w.scans
	}
	if g.conflicts == 1 && g.mayReread() {
		g.reread = slices.Collect(maps.Keys(next))
	}
}

// mayReread reports whether the attempt has only read, and its keys fit into a batch.
func (g *background) mayReread() bool {
	metLock := !g.completed && len(g.changed) > 0
	fits := len(g.wanted) <= maxKeys && g.w.cache.KeyBytes <= batchBytes
	livesElsewhere := func(k *cache.Key) bool { return !g.e.isHome(k.Entry.Key) }
	mayKeepPulling := len(g.w.keys) > minKeys && slices.ContainsFunc(g.w.keys, livesElsewhere)
	return fits && !metLock && !mayKeepPulling && !slices.ContainsFunc(g.w.keys, needsClaim)
}
