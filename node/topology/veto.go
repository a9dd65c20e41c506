package topology

import (
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// A record can cancel the versions just before it ([ring.Record.Cancels]). Once a node knows the record, those
// versions are no longer live: it needs no quorum in them, does not synchronize them or wait for their members,
// and deletes the partitions that only they assign to it. That is safe because no node ever reads from them
// (test/model/ringmodel/cancel.go):
//
//  1. Reads move to a version only after all of its members have synced it.
//  2. The record's author is a member of all those versions, and has synced none. It saves the record
//     as its veto before any other node sees it, and then does not report them as synced.
//  3. The veto ends only when the next version is decided, because another proposer may complete
//     the vote. So the author keeps proposing the record, also after a restart.
//  4. A member's Sync counter skips canceled versions. Another node therefore trusts the counter only if it
//     knows the version that the counter names, and thus any cancellation before it.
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

// cancellableBy returns the oldest version that the given member can cancel together with all later ones, or 0
// if it can cancel none. For another member the result may be outdated. The version before the result is live.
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

// saveVeto records a cancellation in h.Veto before this node proposes it, which keeps the node from reporting
// the affected versions as synchronized. It fails if it is too late to cancel them, and ignores other records.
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
