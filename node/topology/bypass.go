package topology

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/membership"
)

// How a change goes on while members are down (docs/design/topology.md):
//
//  1. A member that waits for none but those puts up its fence, and synchronizes. They may
//     only be cut off, and still write under the old version. But a write needs a majority of
//     the old replicas. So it is copied, or a fence refuses it.
//  2. Reads move, and versions are dropped, only with all members. So none misses a version.
//  3. A new member is not [State.Filled] before. It cannot stand in for a replica of the old version.
//
// No write depends on who is really down. Members wait for acknowledgements so that the fence
// does not fail requests that are running.

// bypassAfter is how long a change waits for members that are down. A node that has just started
// may not have heard of all that are up.
const bypassAfter = 2 * time.Second

// bypass does what can be done of a change that waits only for members that are down.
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

// waitsForDown reports whether this node takes part in a change that waits for no member that is
// up. A node that is cut off from a majority does not know that.
func (d *driver) waitsForDown(s *State, view *membership.View) bool {
	return !s.Settled() && s.Confirmed && s.hardState.takesPart() && d.survey(s, view).Majority() &&
		!slices.ContainsFunc(s.awaited(), d.nodes(s, view).IsUp)
}
