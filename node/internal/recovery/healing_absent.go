package recovery

import (
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A repair that waits for a member that is down has not stalled. When that member returns, is removed or stops being
// a replica, the errors of the earlier attempts are outdated, and the next attempt gets the full time to make progress.

// absence is a replica that is down. A removed member remains a replica until the rebalance has ended, and may still be
// needed as a source. So its removal ends one absence and begins another.
type absence struct {
	storage uint64
	removed bool
}

// noteAbsent remembers the partitions of an attempt, and which of their replicas are down.
func (h *Healer) noteAbsent(s *topology.State, partitions []int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dropOutdatedFailure()
	h.attempted = partitions
	h.absent = h.absences(s, partitions)
}

// dropOutdatedFailure forgets the last error and restarts the stall timer if an absence has ended. The caller holds h.mu.
func (h *Healer) dropOutdatedFailure() {
	current := h.absences(h.Self.Keeper.State(), h.attempted)
	hasEnded := func(a absence) bool { return !slices.Contains(current, a) }
	if !slices.ContainsFunc(h.absent, hasEnded) {
		return
	}
	h.absent = current
	h.hindrance = nil
	if !h.progressed.IsZero() {
		h.progressed = time.Now()
	}
}

func (h *Healer) absences(s *topology.State, partitions []int) (out []absence) {
	isUp := health.UpIn(h.Self.Pool.View())
	for _, m := range h.otherReplicas(s, partitions) {
		if !isUp(m) {
			out = append(out, absence{storage: m.Storage, removed: s.Forgotten(m.Storage)})
		}
	}
	return out
}
