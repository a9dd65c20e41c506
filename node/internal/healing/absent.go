package healing

import (
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/ring"
)

// A repair that waits for a member that is down has not stalled. When that member returns or is removed, the errors of
// the earlier attempts are outdated, and the next attempt gets the full time to make progress.

// noteAbsent remembers which of the members that an attempt needs are down.
func (h *Healer) noteAbsent(needed []*ring.Member) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dropOutdatedFailure()
	h.absent = slices.DeleteFunc(slices.Clone(needed), h.isResolved)
}

// dropOutdatedFailure forgets the last error and restarts the stall timer if an absence has ended. The caller holds h.mu.
func (h *Healer) dropOutdatedFailure() {
	if !slices.ContainsFunc(h.absent, h.isResolved) {
		return
	}
	h.absent = slices.DeleteFunc(h.absent, h.isResolved)
	h.hindrance = nil
	if !h.progressed.IsZero() {
		h.progressed = time.Now()
	}
}

// isResolved reports whether a member is up, or is in no live ring any more.
func (h *Healer) isResolved(m *ring.Member) bool {
	return health.UpIn(h.Self.Pool.View())(m) || h.Self.Keeper.State().Member(m.Storage) == nil
}
