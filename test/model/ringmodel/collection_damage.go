package ringmodel

import "slices"

// A damaged replica loses its entry, drops its marks and its threshold, and abstains. After a drain
// it syncs from N-W+1 other replicas, and votes again. One replica is damaged at a time, because
// two that are damaged together have too few sources among three replicas.

// damageState is the part of a collectionState that tracks damage.
type damageState struct {
	count   uint8
	node    nodeID
	healing healing
	copy    task
}

// abstaining returns the replica that does not vote, if any.
func (c *collector) abstaining() Set {
	if c.from.damage.healing == voting {
		return 0
	}
	return c.from.damage.node.set()
}

// damageSteps adds the discovery of damage, which can also strike the replica that is healing.
func (c *collector) damageSteps() {
	if c.from.damage.count == c.Damages {
		return
	}
	read, newest := c.rings()
	candidates := c.MayBeDamaged & (read | newest)
	if c.abstaining() != 0 {
		candidates &= c.abstaining()
	}
	for n := range candidates.all() {
		c.step(n, "finds damage and loses version #", c.from.copies[n].version, 0, func(s *collectionState) {
			s.damage = damageState{count: s.damage.count + 1, node: n, healing: draining}
			s.copies[n].entry = entry{}
			if c.Weaken != KeepsMarks {
				s.copies[n] = copyState{}
			}
		})
	}
}

// heal adds the damaged replica's next steps toward voting again.
func (c *collector) heal() {
	d := c.from.damage
	if d.healing == voting {
		return
	}
	read, _ := c.rings()
	switch {
	case d.healing == draining:
		c.step(d.node, "has drained the replicas", 0, 0, c.drain)
	case d.copy.sources == 0:
		for _, sources := range subsets(read&^d.node.set(), read.size()-read.majority()+1) {
			c.step(d.node, "starts to heal from @", 0, sources, func(s *collectionState) {
				s.damage.copy = task{node: d.node, sources: sources}
			})
		}
	default:
		c.copyStep(d.copy, healingCopy)
	}
}

// drain ends the operations that have counted a vote of the damaged replica, and its own copies.
func (c *collector) drain(s *collectionState) {
	n := s.damage.node
	s.damage.healing = copying
	if s.sync.node == n {
		s.sync = task{}
	}
	if s.catchUp.step != 0 && s.catchUp.node == n {
		s.catchUp = task{step: 3}
	}
	if c.Weaken == VotesNotDrained {
		return
	}
	for v := range s.stored {
		s.stored[v] &^= n.set()
	}
	for i, p := range c.Passes {
		s.passes[i].giveUp(c.plan(p), n)
	}
}

// giveUp ends a pass in which n has taken part. The messages that save or activate a mark stay in
// flight, if the pass has come to that step.
func (t *task) giveUp(steps []passStep, n nodeID) {
	tookPart := slices.ContainsFunc(steps[:t.step], func(s passStep) bool { return s.node == n })
	if !tookPart || t.end != 0 || int(t.step) == len(steps) {
		return
	}
	t.found = 0
	t.end = t.step
	current := steps[t.step].text
	for current != comparing && int(t.end) < len(steps) && steps[t.end].text == current {
		t.end++
	}
}

// takesFromSource reports whether the abstaining replica can receive an entry by its copy.
func (c *collector) takesFromSource(e entry) bool {
	for source := range c.from.damage.copy.sources.all() {
		if c.from.copies[source].entry == e {
			return true
		}
	}
	return false
}

// voteAgain ends the abstention. The replica now also confirms the write that it has copied.
func (c *collector) voteAgain(s *collectionState) {
	n := s.damage.node
	s.damage = damageState{count: s.damage.count}
	if e := s.copies[n].entry; e.version != 0 {
		c.store(s, n, e)
	}
}
