package pubqueue

import (
	"sync"

	"github.com/thunderdb/thunderdb/kv"
)

// generationIDs is how many IDs each generation of a duplicateFilter holds.
const generationIDs = 1 << 14

// duplicateFilter remembers which messages a node has delivered. A message has at most two copies: one from its
// sender's queue, and one from its client's node.
type duplicateFilter struct {
	mu sync.Mutex
	// young and old say for each recent ID whether the delivered copy came from a queue.
	young, old map[kv.Version]bool
	// forgotten has the highest number among the IDs that have left both generations.
	forgotten map[source]uint64
}

// source is the copies of one kind that have their IDs from one process.
type source struct {
	process uint64
	queued  bool
}

// DeliverOnce calls deliver unless this node may have delivered the message already, and returns its number of receivers.
func (q *Queue) DeliverOnce(message *kv.Op, deliver func(*kv.Op) int) int {
	f := &q.delivered
	f.mu.Lock()
	defer f.mu.Unlock() // The other copy of the next message must not overtake this one.
	if !f.add(message.Version, message.Verb == QueuedPublish) {
		return 0
	}
	plain := *message
	plain.Verb = kv.Publish
	return deliver(&plain)
}

// add records a copy, and reports whether it is certainly the first.
func (f *duplicateFilter) add(id kv.Version, queued bool) bool {
	_, isYoung := f.young[id]
	_, isOld := f.old[id]
	mayBeForgotten := id.Time <= f.forgotten[source{id.Node, !queued}]
	if isYoung || isOld || mayBeForgotten {
		return false
	}
	if len(f.young) >= generationIDs {
		f.rotate()
	}
	f.young[id] = queued
	return true
}

// rotate forgets the old generation.
func (f *duplicateFilter) rotate() {
	for id, queued := range f.old {
		from := source{id.Node, queued}
		f.forgotten[from] = max(f.forgotten[from], id.Time)
	}
	f.old = f.young
	f.young = make(map[kv.Version]bool, generationIDs)
}
