package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/ring"
)

// Releases up to 0.5.0 do not answer the drain question. But they acknowledge a ring version only when their earlier
// requests have ended. So the repair has a version decided that changes nothing, and waits for that. The copy then
// raises the sources' fence, which also stops the coordinators that are no replicas.

// closure says under which rings this node may have voted on the partitions that were closed up to an epoch.
type closure struct {
	epoch      uint64
	newestRing uint64
}

// noteClosure must be called after the epoch was read. A replica serves only rings that it knows.
func (h *Healer) noteClosure(epoch uint64) {
	if h.closed.newestRing == 0 || h.closed.epoch != epoch {
		h.closed = closure{epoch: epoch, newestRing: h.Self.Keeper.State().Version()}
	}
}

// awaitsNewRing reports whether a member runs an older release, and may still be counting this node's lost votes.
func (a *attempt) awaitsNewRing(m *ring.Member) bool {
	voted := a.closed.newestRing
	switch {
	case !a.answers[m.Storage].olderRelease, a.s.Oldest() > voted:
		return false
	case a.s.Version() <= voted:
		return true
	}
	return a.s.Progress[m.Storage].Ack <= voted && !a.s.Forgotten(m.Storage)
}

// renewRing starts the drain of older releases. It always returns an error, because only a later attempt can copy.
func (a *attempt) renewRing(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(drainTimeout))
	defer cancel()
	if err := a.Self.Keeper.Renew(ctx, a.closed.newestRing); err != nil {
		return fmt.Errorf("propose a new ring version: %w", err)
	}
	return fmt.Errorf("ring %d is not acknowledged yet", a.closed.newestRing+1)
}

// suggestUpgrade adds the replicas with an older release to an attempt's error, which may be nil. They cannot report
// their own damage, so a copy from them may fail until they are upgraded.
func (a *attempt) suggestUpgrade(err error) error {
	var names []string
	for storage, answer := range a.answers {
		if answer.olderRelease {
			names = append(names, a.s.Member(storage).Name)
		}
	}
	if err == nil || len(names) == 0 {
		return err
	}
	slices.Sort(names)
	return fmt.Errorf("if this lasts, continue the upgrade with %s, whose release cannot report damage: %w", strings.Join(names, ", "), err)
}
