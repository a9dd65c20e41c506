package coordinator

import (
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// quorumBound is an upper bound of the versions that a majority of a key's replicas had stored when they were read.
// A version above it is newer than every write that had completed by then. The zero value stands for no read.
type quorumBound struct {
	known bool
	time  uint64
}

// boundOf includes eviction floors and marks, because they stand for entries that a replica no longer has.
func boundOf(answers []quorum.Answer) quorumBound {
	bound := quorumBound{known: true}
	for i := range answers {
		bound.time = max(bound.time, answers[i].Entry.Version.Time, answers[i].Mark)
	}
	return bound
}

func (b quorumBound) isBelow(v kv.Version) bool { return b.known && b.time < v.Time }
