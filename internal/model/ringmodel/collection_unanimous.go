package ringmodel

import "slices"

// unanimousState is the progress of a pass without marks, whose leader knows only the old ring.
type unanimousState struct {
	confirmed, raised Set
	// informed has the old replicas that have adopted the new ring.
	informed Set
	// forwarded is set once the initial value was written or read under the new ring.
	forwarded bool
}

// unanimousPass confirms the tombstone on all old replicas, raises their thresholds, and then allows the purge.
func (c *collector) unanimousPass() {
	if !c.Unanimous {
		return
	}
	const threshold = deletion + 1
	u := c.from.unanimous
	for n := range c.Replicas.all() {
		held := c.from.copies[n].version
		if c.from.rebalancing {
			c.step(n, "adopts the new ring", 0, 0, func(s *collectionState) { s.unanimous.informed |= n.set() })
		}
		if held == 1 && u.informed.has(n) {
			c.step(n, "serves version # under the new ring", held, 0, func(s *collectionState) { s.unanimous.forwarded = true })
		}
		if held == deletion {
			c.step(n, "confirms the tombstone", 0, 0, func(s *collectionState) { s.unanimous.confirmed |= n.set() })
		}
		refuses := c.from.ringFenced.has(n) || u.informed.has(n) && c.Weaken != ThresholdOfOldRing
		if u.confirmed == c.Replicas && !refuses {
			c.step(n, raising, threshold, 0, func(s *collectionState) {
				s.copies[n].threshold = max(s.copies[n].threshold, threshold)
				s.unanimous.raised |= n.set()
			})
		}
	}
	if u.raised == c.Replicas {
		c.step(0, "starts the purge", 0, 0, func(s *collectionState) { s.purgeable |= 1 << deletion })
	}
}

// reaching returns the offered entries that can arrive at a replica. A pass without marks relies on this limit:
// an acknowledged value reaches a new replica only if an old one has held it under the new ring.
func (c *collector) reaching(n nodeID, offered []entry) []entry {
	if !c.Unanimous || c.Replicas.has(n) || c.from.unanimous.forwarded {
		return offered
	}
	return slices.DeleteFunc(slices.Clone(offered), func(e entry) bool { return e.version == 1 })
}
