package ringmodel

import (
	"fmt"
	"slices"
)

// unanimousState is the progress of a pass without marks, whose leader counts only one ring as live.
type unanimousState struct {
	confirmed, raised Set
	// informed has the old replicas that have adopted the new ring.
	informed Set
	// forwarded is set once the initial value was written or read under the new ring.
	forwarded bool
}

// unanimousPass confirms the tombstone on all replicas of one ring, raises their thresholds, and then allows the purge.
func (c *collector) unanimousPass() {
	if !c.Unanimous {
		return
	}
	const threshold = deletion + 1
	u := c.from.unanimous
	replicas := c.Replicas
	if c.Lagging {
		if c.from.synced != c.Next {
			return
		}
		replicas = c.Next
	}
	for n := range replicas.all() {
		held := c.from.copies[n].version
		if c.from.rebalancing && !c.Lagging {
			c.step(n, "adopts the new ring", 0, 0, func(s *collectionState) { s.unanimous.informed |= n.set() })
		}
		if held == 1 && u.informed.has(n) {
			c.step(n, "serves version # under the new ring", held, 0, func(s *collectionState) { s.unanimous.forwarded = true })
		}
		mayResend := c.from.copies[n].threshold <= 1 || c.Weaken == ResendsBelowThreshold
		if mayResend && u.informed.has(n) {
			c.step(n, "resends version # under the new ring", 1, 0, func(s *collectionState) { s.unanimous.forwarded = true })
		}
		if held == deletion {
			c.step(n, "confirms the tombstone", 0, 0, func(s *collectionState) { s.unanimous.confirmed |= n.set() })
		}
		refuses := c.from.ringFenced.has(n) || (u.informed.has(n) && c.Weaken != ThresholdOfOldRing)
		if u.confirmed == replicas && (c.Lagging || !refuses) {
			c.step(n, raising, threshold, 0, func(s *collectionState) {
				s.copies[n].threshold = max(s.copies[n].threshold, threshold)
				s.unanimous.raised |= n.set()
			})
		}
	}
	if u.raised == replicas {
		c.step(0, "starts the purge", 0, 0, func(s *collectionState) { s.purgeable |= 1 << deletion })
	}
}

// reaching returns the offered entries that can arrive at a replica. A pass without marks relies on this limit:
// an acknowledged value reaches a new replica only if an old one has held or resent it under the new ring.
func (c *collector) reaching(n nodeID, offered []entry) []entry {
	if !c.Unanimous || c.Lagging || c.Replicas.has(n) || c.from.unanimous.forwarded {
		return offered
	}
	return slices.DeleteFunc(slices.Clone(offered), func(e entry) bool { return e.version == 1 })
}

// laggingPrepares checks the prepare rounds of a coordinator that reads the new ring, and has not dropped the old one.
func (c *collector) laggingPrepares() error {
	if !c.Lagging || c.from.synced != c.Next {
		return nil
	}
	for _, current := range subsets(c.Next, c.Next.majority()) {
		for _, old := range subsets(c.Replicas, c.Replicas.majority()) {
			asked := current | old
			e, _ := c.newest(asked & c.Next)
			if e.version != 0 || c.Weaken == TrustsFormerReplicas {
				e, _ = c.newest(asked)
			}
			if e.origin < c.from.visible {
				return fmt.Errorf("%w: %v promise with write %d after write %d", ErrStaleRead, asked, e.origin, c.from.visible)
			}
		}
	}
	return nil
}
