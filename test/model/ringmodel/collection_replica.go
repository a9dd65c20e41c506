package ringmodel

import (
	"fmt"
	"math/bits"
)

// outranks reports whether a replica that lacks the key proves another's entry obsolete.
func (c *collector) outranks(lacking, holder copyState) bool {
	return lacking.version == 0 && holder.version != 0 && holder.version < lacking.active &&
		(holder.mark < lacking.active || !holder.live() || c.Weaken == MarkBeatsEqual)
}

// accepts reports whether a replica stores an entry.
func (c *collector) accepts(r copyState, e entry) bool {
	switch {
	case e.version <= r.version:
		return false
	case e.version >= r.threshold:
		return true
	case e.live():
		return c.Weaken == NoThreshold || (c.Weaken == LateOverwrites && r.live())
	case r.live():
		return c.Weaken == LateTombstones
	}
	return c.Weaken == LateTombstonesOfMissing && (r.version != 0 || e.version >= r.active)
}

// newest returns what a read of some replicas finds, and whether they all count as holding it.
func (c *collector) newest(asked Set) (newest entry, agreed bool) {
	agreed = true
	for n := range asked.all() {
		e := c.from.copies[n].entry
		for other := range asked.all() {
			if c.Weaken != NoMarks && c.outranks(c.from.copies[other], c.from.copies[n]) {
				e = entry{}
			}
		}
		agreed = agreed && (e == newest || asked&(n.set()-1) == 0)
		if e.version > newest.version {
			newest = e
		}
	}
	if newest.version == 0 { // a missing key stands for the oldest delete that can explain it
		newest.deleted = true
		if sent := c.from.deletes >> c.from.visible; sent != 0 {
			newest.origin = c.from.visible + uint8(bits.TrailingZeros8(sent))
		}
	}
	return newest, agreed
}

// reads checks every possible read, and adds those that return without a write-back, and rewrites.
func (c *collector) reads() error {
	read, newest := c.rings()
	for _, asked := range subsets(read, read.majority()) {
		if asked&c.abstaining() != 0 {
			continue
		}
		e, agreed := c.newest(asked)
		if e.origin < c.from.visible {
			return fmt.Errorf("%w: %v return write %d after write %d", ErrStaleRead, asked, e.origin, c.from.visible)
		}
		if agreed && (e.version == 0 || c.quorum(asked)) {
			c.step(0, "reads write # from @", e.origin, asked, func(s *collectionState) { s.visible = e.origin })
		}
		if !c.Rewrite || c.from.rewrote {
			continue
		}
		for _, more := range subsets(newest, newest.majority()) {
			needlessQuorum := read == newest && more != asked
			if needlessQuorum || more&c.abstaining() != 0 {
				continue
			}
			e, _ := c.newest(asked | more)
			c.step(0, "rewrites write # on @", e.origin, asked|more, func(s *collectionState) {
				s.rewrote = true
				s.visible = max(s.visible, e.origin)
				for n := range (asked | more).all() {
					s.copies[n].entry = entry{rewritten, e.origin, e.deleted}
				}
			})
		}
	}
	return nil
}

// deliveries adds writes, repairs, purges and losses.
func (c *collector) deliveries() {
	read, newest := c.rings()
	offered := []entry{{3, 3, false}}
	if !c.from.flushed {
		offered = append(offered, entry{1, 1, false}, entry{deletion, deletion, true})
	}
	if c.NewWrite || c.NewDelete {
		offered = append(offered, entry{5, 5, c.NewDelete})
	}
	if c.Flush && !c.from.rewrote {
		c.step(0, "flushes", 0, 0, (*collectionState).flush)
	}
	everywhere := true
	for n := range (read | newest).all() {
		r := c.from.copies[n]
		everywhere = everywhere && r.live() && r.entry == c.from.copies[0].entry
		if r.version == rewritten {
			offered = append(offered, r.entry)
		}
	}
	for n := range (read | newest).all() {
		r := c.from.copies[n]
		drop := func(s *collectionState) { s.copies[n].entry = entry{} }
		for _, e := range c.reaching(n, offered) {
			if !c.accepts(r, e) || (c.from.lost && e.version != rewritten) {
				continue
			}
			switch {
			case !c.abstaining().has(n), c.Weaken == StoresWhileDamaged:
				c.step(n, "stores version #", e.version, 0, func(s *collectionState) { c.store(s, n, e) })
			case c.takesFromSource(e):
				c.step(n, "copies version #", e.version, 0, func(s *collectionState) { s.copies[n].entry = e })
			}
		}
		if c.from.purgeable>>r.version&1 == 1 {
			c.step(n, "purges the tombstone", 0, 0, drop)
		}
		for other := range ((read | newest) &^ c.abstaining()).all() {
			if c.outranks(c.from.copies[other], r) {
				c.step(n, "drops version #, which @ outranks", r.version, other.set(), drop)
			}
		}
		if c.Loss && everywhere && !c.from.lost {
			c.step(n, "loses its value", 0, 0, func(s *collectionState) { drop(s); s.lost = true })
		}
	}
}

// store applies an entry, and acknowledges it if that completes a quorum.
func (c *collector) store(s *collectionState, n nodeID, e entry) {
	s.copies[n].entry = e
	if e.deleted {
		s.deletes |= 1 << e.origin
	}
	if e.version == rewritten || e.version < s.visible {
		return
	}
	s.stored[e.version] |= n.set()
	if c.quorum(s.stored[e.version]) {
		s.visible = e.version
	}
	for older := range s.visible + 1 { // forget what no longer matters
		s.stored[older] = 0
	}
}

// flush deletes without a tombstone, regardless of thresholds, as eviction does too.
func (s *collectionState) flush() {
	s.flushed = true
	s.visible = max(s.visible, deletion)
	s.deletes |= 1 << deletion
	for n := range s.copies {
		if s.copies[n].version <= deletion {
			s.copies[n].entry = entry{}
		}
	}
}
