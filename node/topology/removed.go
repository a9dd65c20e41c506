package topology

import (
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Records list a removed storage ID only while it is in a live version. But its node may return at any later
// time, with entries that have since been deleted. Two rules keep it from rejoining with them:
//
//  1. A node saves its own progress from the first version that it takes part in, and never discards it. So it
//     knows that it was a member, and notices when newer records omit it.
//  2. Before admitting a node, a proposer exchanges ring state with it, and rejects it if it reports progress
//     of its own (Keeper.askJoiners).
//
// A node that was admitted and then forgotten without learning of either has not voted or synchronized, so it
// may join with the same store.

// removed reports whether the newest record lists a storage ID as removed, and whether it was forgotten, that
// is, removed without being drained.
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

// wasMember reports whether the sender has ever taken part in a ring version.
func (in *Knowledge) wasMember() bool { return in.Progress[in.Storage] != Progress{} }

// pruned reports whether this node was removed, and the newest record does not name it anymore.
func (h *hardState) pruned() bool { return h.wasMember() && !ringrules.Mentions(h.newest(), h.Storage) }

// isForceRemovedBy reports whether records from a later generation remove this node while it holds partitions.
// The node must not adopt them, because a forgotten node empties its store, which may have the only copy of
// some writes. A newer record that omits the node also counts, because it may follow the one that removed it.
func (h *hardState) isForceRemovedBy(records []ring.Record) bool {
	if !h.takesPart() {
		return false
	}
	at := slices.IndexFunc(records, func(r ring.Record) bool {
		omitsThisNode := r.Version > h.hi() && !ringrules.Mentions(&r, h.Storage)
		return ringrules.Forgotten(&r)(h.Storage) || omitsThisNode
	})
	return at >= 0 && records[at].Cluster != h.newest().Cluster
}

// missed reports whether records list this node as a member, and show a completed rebalance that it knows
// nothing about. A rebalance waits for all members, so this node's store must have been rolled back.
func (h *hardState) missed(records []ring.Record) bool {
	return h.wasMember() && records[0].Version > h.hi() &&
		slices.ContainsFunc(records, func(r ring.Record) bool { return ringrules.HasMember(&r, h.Storage) })
}
