package txn

import (
	"slices"

	"github.com/thunderdb/thunderdb/kv"
)

// Other transactions could add keys to a large range during every attempt of a background run. So after a conflict, the
// run locks its ranges against them for one attempt. Safety does not depend on this lock.
//
//  1. Only one run has it at a time, and a run that waits for it holds no other lock.
//  2. Its holder overtakes the runs that wait for keys, because those may be waiting for the holder.

// rangeLock is an executor's lock on ranges. The zero value means that there is none.
type rangeLock struct {
	holder *background
	ranges []kv.Ranges
}

// excludes reports whether a run other than g, which may be nil, has locked a range that contains a key.
func (l *rangeLock) excludes(key []byte, g *background) bool {
	if l.holder == nil || l.holder == g {
		return false
	}
	return slices.ContainsFunc(l.ranges, func(keys kv.Ranges) bool { return keys.Contains(key) })
}

// lockRanges locks what some scans have covered. It waits in a batch, so that the writers which the last holder has
// parked run first.
func (g *background) lockRanges(scans rangeScans) error {
	wanted := rangeLock{holder: g}
	for _, s := range scans {
		wanted.ranges = append(wanted.ranges, s.keys.Intersect(s.direction().Until(s.bound)))
	}
	lock := &g.e.backgrounds.ranges
	err := g.callIfActive(g.leaveQueue)
	for err == nil && !g.locksRanges {
		step := newStep(func(tx *Tx) {
			if lock.holder != nil {
				tx.Abort(errLocked)
			}
		})
		step.waitsForLocks = true
		if err := g.await(step); err != nil {
			return err
		}
		err = g.callIfActive(func() {
			if lock.holder == nil {
				*lock = wanted
				g.locksRanges = true
			}
		})
	}
	return err
}

// unlockRanges runs on the executor's goroutine.
func (g *background) unlockRanges() {
	if lock := &g.e.backgrounds.ranges; lock.holder == g {
		*lock = rangeLock{}
		g.e.sessions.Unpark()
	}
}
