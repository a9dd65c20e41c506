package txn

import (
	"errors"
	"slices"
	"time"
)

// An executor resigns if another node would do better, or if its journal is no longer needed. Its background runs would
// start again at its successor, so it first lets those end that are in progress when the handover becomes due. A run
// that starts later does not delay the handover, and is among the first at the successor.

const (
	// handOverAfter is how long an executor stays on a node that does not coordinate the head, unless that node is slow.
	handOverAfter = 10 * time.Second
	// longRun is the age from which a background run on many keys may explain the delays of its node.
	longRun = time.Second
)

var errHandOver = errors.New("the transaction executor is moving to another node")

// handOver is an executor's progress toward resigning. Both times are zero while it should stay.
type handOver struct {
	// misplaced is the time since which another node should be the executor, or none.
	misplaced time.Time
	// due is the time since which it waits only for its background runs.
	due time.Time
}

// handsOver reports whether the executor should resign now.
func (e *executor) handsOver() bool {
	h := &e.handOver
	preferred := e.at.preferred()
	if preferred && !e.unused() {
		*h = handOver{}
		return false
	}
	now := time.Now()
	if h.misplaced.IsZero() {
		h.misplaced = now
	}
	slow := !preferred && e.l.node.Slow()
	if h.due.IsZero() && (slow || now.Sub(h.misplaced) > handOverAfter) {
		h.due = now
	}
	return !h.due.IsZero() && !e.backgrounds.anyStartedBy(h.due)
}

// unused reports whether the journal is no home any more, and has nothing left to look after.
func (e *executor) unused() bool {
	if slices.Contains(e.l.homes.Placement().Homes, e.at.number) {
		return false
	}
	// Segments may hold undelivered replies. Each takeover would restart the time for which those are kept.
	if len(e.cache.Keys) > 0 || len(e.journal.Spans) > 0 {
		return false
	}
	return !e.sweeper.Trees.Any() && e.sweeper.Leftovers.None()
}

// hasLongWork reports whether a long background run is in progress, or its keys are being written back.
func (e *executor) hasLongWork() bool {
	for g := range e.backgrounds.active {
		if g.isLong() {
			return true
		}
	}
	return e.journal.KeysThrough < e.backgrounds.lastLongCommit && e.writer.Err() == nil
}

// isLong reports whether the run is long because of its size. On a slow node, small ones take long too.
func (g *background) isLong() bool {
	return max(len(g.template.Args), len(g.pins)) > maxKeys && time.Since(g.started) >= longRun
}

// anyStartedBy reports whether a run that had started by some time is still in progress.
func (all *backgrounds) anyStartedBy(t time.Time) bool {
	for g := range all.active {
		if !g.started.After(t) {
			return true
		}
	}
	return false
}

// noteEnd forgets a run. seq is the journal's last commit.
func (all *backgrounds) noteEnd(g *background, seq uint64) {
	if all.active[g] && g.isLong() {
		all.lastLongCommit = seq
	}
	delete(all.active, g)
}
