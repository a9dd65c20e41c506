package topology

import "github.com/thunderdb/thunderdb/internal/base/invariant"

// This file checks invariants in builds with assertions. Callers guard the checks with invariant.Enabled.

// checkTransition checks a hard state that is about to replace old. There are no exceptions: a node that is reset or
// recovered starts again with a new Keeper.
func checkTransition(old, next *hardState) {
	invariant.OnlyRises("the newest ring version", old.hi(), next.hi())
	invariant.OnlyRises("the oldest live ring version", old.lo(), next.lo())
	invariant.OnlyRises("the ring version that reads use", old.Read, next.Read)
	invariant.OnlyRises("the fence", old.Fence, next.Fence)
	if next.Read < next.lo() || next.Read > next.hi() {
		invariant.Violated("reads use a live ring version", "they use %d, and %d to %d are live", next.Read, next.lo(), next.hi())
	}
	if next.isCancelled(next.Read) || next.isCancelled(next.lo()) {
		invariant.Violated("a cancelled ring version is never read", "reads use %d, and %d is the oldest", next.Read, next.lo())
	}
	if next.Fence > next.hi() {
		invariant.Violated("the fence is at a known ring version", "it is %d, and the newest is %d", next.Fence, next.hi())
	}
	for i := range old.Records {
		was := &old.Records[i]
		if now := next.record(was.Version); now != nil && !sameRecord(was, now) {
			invariant.Violated("a ring version never changes", "from %+v to %+v", *was, *now)
		}
	}
	checkProgress(old, next)
	checkVote(old.Vote, next)
}

// checkProgress checks that no progress counter decreases. Another node's counters may be dropped once it is in
// no live version.
func checkProgress(old, next *hardState) {
	for storage, was := range old.Progress {
		now, kept := next.Progress[storage]
		if !kept && storage != next.Storage && !next.isMember(storage) {
			continue
		}
		if now.merge(was) != now {
			invariant.Violated("progress counters only rise", "those of storage %d went from %+v to %+v", storage, was, now)
		}
	}
}

// checkVote checks that the acceptor's ballots do not decrease until their ring version is decided.
func checkVote(was acceptor, next *hardState) {
	if was.Version <= next.hi() {
		return
	}
	now := next.Vote
	ballotFell := now.Promised.compare(was.Promised) < 0 || now.Accepted.compare(was.Accepted) < 0
	if now.Version != was.Version || ballotFell {
		invariant.Violated("the ballots of an undecided ring version only rise", "from %+v to %+v", was, now)
	}
}
