package recovery

import (
	"fmt"

	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// checkPurges returns ErrSetBack if the store is older than a tombstone that a member has purged. It is the fallback
// for members that know no position of the store, because one of the two has been running 0.6.0 or earlier.
func (r *Manager) checkPurges(saved *topology.State, answers map[string]replica.Purges) error {
	if saved.Merging() {
		return nil
	}
	for _, m := range saved.Ring.Members() {
		purges, answered := answers[m.Name]
		if !answered || r.Witness != nil && r.Witness.KnownTo(m.Storage) {
			continue
		}
		if r.Replica.RolledBack(saved.Ring, saved.Self, purges) {
			return fmt.Errorf("%w: it predates deletions whose tombstones %s has purged", topology.ErrSetBack, m.Name)
		}
	}
	return nil
}
