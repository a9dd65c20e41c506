package topology

import (
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// A record can cancel the versions just before it ([ring.Record.Cancels]). They are no longer live
// for a node that knows it: they are in no quorum, nobody syncs them or waits for their members, and
// the partitions that only they assign are deleted. That is safe because no node ever reads them
// (internal/model/ringmodel/cancel.go):
//
//  1. Reads move to a version only after all of its members have synced it.
//  2. The record's author is a member of all those versions, and has synced none. It saves the record
//     as its veto before any other node sees it, and then does not report them as synced.
//  3. The veto ends only when the next version is decided, because another proposer may complete
//     the vote. So the author keeps proposing the record, also after a restart.
//  4. A sync counter skips cancelled versions. It counts only at a node that knows its version, and
//     therefore the cancellation.
//
// The records of cancelled versions are kept until an older version is dropped, because their members
// vote on the next record, and messages carry consecutive records.

// isCancelled reports whether a later record cancels version v.
func (h *hardState) isCancelled(v uint64) bool {
	for i := range h.Records {
		if r := &h.Records[i]; r.Cancels != 0 && r.Cancels <= v && v < r.Version {
			return true
		}
	}
	return false
}

// live returns the rings that are not cancelled.
func (h *hardState) live(rings []*ring.Ring) []*ring.Ring {
	return slices.DeleteFunc(slices.Clone(rings), func(r *ring.Ring) bool { return h.isCancelled(r.Version()) })
}

// cancellableBy returns the first of the newest versions that a member can veto, or 0 if there is none.
// Only the member itself knows for certain. The version before the result is live.
func (h *hardState) cancellableBy(storage uint64) (first uint64) {
	for v := h.hi(); v > h.Read && h.record(v).Cluster == h.newest().Cluster; v-- {
		awaitsMember := ringrules.HasMember(h.record(v), storage) && h.Progress[storage].Sync < v
		if !awaitsMember && !h.isCancelled(v) {
			break
		}
		first = v
	}
	return first
}

// spansGenerations reports whether a forced removal is in progress.
func (h *hardState) spansGenerations() bool { return h.Records[0].Cluster != h.newest().Cluster }

// saveVeto makes a record that this node is about to propose its veto, if the record cancels versions.
func (h *hardState) saveVeto(r *ring.Record) error {
	if r.Cancels == 0 {
		return nil
	}
	if first := h.cancellableBy(h.Storage); first == 0 || first > r.Cancels {
		return fmt.Errorf("%w: its data has been copied", ErrNotCancellable)
	}
	if h.Veto == nil || r.Cancels < h.Veto.Cancels {
		h.Veto = r
	}
	return nil
}

// maySync reports whether this node may report version v as synced.
func (h *hardState) maySync(v uint64) bool {
	isVetoed := h.Veto != nil && v >= h.Veto.Cancels
	return !isVetoed && !h.isCancelled(v)
}
