package topology

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/membership"
)

// A rebalance can copy data while members are down (see docs/design/topology.md):
//
//  1. If a member is waiting only for members that are down, it raises its fence and starts to synchronize.
//     Those members may just be behind a network partition, and still write under the old version. That is
//     safe: a write needs a majority of the old replicas, so it is either copied or rejected by a fence.
//  2. Switching reads and dropping old versions still wait for all members, so no member misses a version.
//  3. Until then, a new member is not [State.Filled], and cannot substitute for a replica of the old version.
//
// Safety does not depend on which members are really down. Members normally wait for acknowledgments only so
// that the fence does not fail requests in flight.

// bypassAfter is how long a rebalance waits for members that are down before it starts copying without them.
// The delay gives a newly started node time to discover all running members.
const bypassAfter = 2 * time.Second

// bypass raises the fence, which lets synchronization start, once a rebalance has waited for bypassAfter only
// for members that are down.
func (d *driver) bypass(ctx context.Context, view *membership.View) {
	s := d.State()
	if s == nil || s.Own().Sync >= s.Version() || !d.waitsForDown(s, view) {
		d.stalled = time.Time{}
		return
	}
	switch {
	case d.stalled.IsZero():
		d.stalled = time.Now()
	case time.Since(d.stalled) >= bypassAfter:
		d.complain("cannot continue the rebalance without the members that are down", d.Fence(ctx, s.Version()))
	}
}

// waitsForDown reports whether this node takes part in a rebalance that is waiting only for members that are
// down. It returns false unless a majority is up, because this node may be the one that is isolated.
func (d *driver) waitsForDown(s *State, view *membership.View) bool {
	return !s.Settled() && s.Confirmed && s.hardState.takesPart() && d.survey(s, view).Majority() &&
		!slices.ContainsFunc(s.awaited(), d.nodes(s, view).IsUp)
}
