package rewind

import (
	"time"

	"github.com/thunderdb/thunderdb/node"
)

// recentKeyCount is how many committed keys an executor remembers. A listing that outlasts them scans twice.
const recentKeyCount = 1024

// recentKeys has the names of the keys that were committed last.
type recentKeys struct {
	ring  [recentKeyCount]recentKey
	added int
	// completeSince is the time after which all commits are in ring.
	completeSince time.Time
}

type recentKey struct {
	name      []byte
	committed time.Time
}

func (r *recentKeys) add(name []byte, now time.Time) {
	slot := &r.ring[r.added%recentKeyCount]
	if r.added >= recentKeyCount {
		r.completeSince = slot.committed
	}
	slot.name = append(slot.name[:0], name...)
	slot.committed = now
	r.added++
}

// lastChange returns a time after which no key of a span was committed.
func (r *recentKeys) lastChange(span *node.Span) time.Time {
	for i := r.added - 1; i >= max(0, r.added-recentKeyCount); i-- {
		if k := &r.ring[i%recentKeyCount]; span.Contains(k.name) {
			return k.committed
		}
	}
	return r.completeSince
}
