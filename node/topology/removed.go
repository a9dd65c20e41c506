package topology

import (
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// A record names a removed identity only while that is a member of a live version. Yet its node
// may return at any time, with entries that were deleted since. It does not take part again:
//
//  1. A node saves progress of its own with the first version that it takes part in, and keeps
//     it. So it knows that it was a member, and sees that newer records do not name it.
//  2. A proposer tells a new node the ring before it takes it in, and refuses one that answers
//     with progress of its own (Keeper.askJoiners).
//
// A node that was taken in and forgotten before it knew has neither voted nor synchronized. It may
// join as it is.

// removed reports whether the newest record names an identity as removed, and whether it was
// forgotten: it is out before it has handed over its entries.
func (h *hardState) removed(storage uint64) (removed, forgotten bool) {
	if len(h.Records) == 0 {
		return false, false
	}
	for _, gone := range h.newest().Removed {
		if gone.Storage == storage {
			return true, gone.Forgotten
		}
	}
	return false, false
}

// wasMember reports whether this node has ever taken part in a version.
func (h *hardState) wasMember() bool { return h.own() != Progress{} }

// wasMember reports the same of the sender.
func (in *Knowledge) wasMember() bool { return in.Progress[in.Storage] != Progress{} }

// pruned reports whether this node was removed, and the newest record does not name it any more.
func (h *hardState) pruned() bool { return h.wasMember() && !ringrules.Mentions(h.newest(), h.Storage) }

// givenUp reports whether records forget this node, which holds partitions, in a later
// generation of the cluster. It must not take them over then: a forgotten node empties its
// store, and this one may have what nobody else has. A newer record that does not name it at all
// may follow one that has forgotten it.
func (h *hardState) givenUp(records []ring.Record) bool {
	if !h.takesPart() {
		return false
	}
	at := slices.IndexFunc(records, func(r ring.Record) bool {
		return ringrules.Forgotten(&r)(h.Storage) || r.Version > h.hi() && !ringrules.Mentions(&r, h.Storage)
	})
	return at >= 0 && records[at].Cluster != h.newest().Cluster
}

// missed reports whether records have this node for a member, though a change was completed
// without it. That waits for all members. So its store is an old copy.
func (h *hardState) missed(records []ring.Record) bool {
	return h.wasMember() && records[0].Version > h.hi() &&
		slices.ContainsFunc(records, func(r ring.Record) bool { return ringrules.HasMember(&r, h.Storage) })
}
