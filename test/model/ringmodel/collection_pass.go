package ringmodel

import "slices"

// agree reports whether a comparison below a threshold finds nothing left to repair.
func (c *collector) agree(a, b nodeID, threshold uint8) bool {
	x := c.from.copies[a]
	y := c.from.copies[b]
	switch {
	case x.entry == y.entry, x.version >= threshold && y.version >= threshold:
		return true
	case c.Weaken == CompareOnlyOld:
		onlyYHasNew := x.version == 0 && y.version >= threshold
		onlyXHasNew := y.version == 0 && x.version >= threshold
		return onlyYHasNew || onlyXHasNew
	}
	// A digest does not show a loss.
	return c.Weaken == NoCompare || (c.from.lost && !c.from.rewrote)
}

type passStep struct {
	text string
	node nodeID
}

const (
	raising    = "raises its threshold to #"
	comparing  = "agrees with @ below #"
	marking    = "saves mark #"
	activating = "activates mark #"
)

// plan returns the steps of a pass. If the leader and one replica are no quorum, the first round of
// comparisons completes the leader, and the second the others.
func (c *collector) plan(p Pass) (steps []passStep) {
	add := func(text string, nodes Set) {
		for n := range nodes.all() {
			steps = append(steps, passStep{text, n})
		}
	}
	add(raising, p.Leader|p.With)
	add(comparing, p.With)
	if (p.Joint || c.Replicas.size() > 3) && c.Weaken != CompareOnce {
		add(comparing, p.With)
	}
	add(marking, p.Leader|p.With)
	add(activating, p.Leader)
	add(activating, p.With)
	return steps
}

func (c *collector) passes() {
	for i, p := range c.Passes {
		steps := c.plan(p)
		at := c.from.passes[i].step
		threshold := uint8(4 + 2*i)
		if int(at) == len(steps) || (p.Joint && !c.from.rebalancing) {
			continue
		}
		next := steps[at]
		leader := slices.Collect(p.Leader.all())[0]
		if !p.Joint && c.from.ringFenced.has(next.node) {
			continue
		}
		if next.text == comparing && !c.agree(leader, next.node, threshold) {
			continue
		}
		if !c.answers(next, leader, threshold) || c.from.passes[i].gaveUp() {
			continue
		}
		c.step(next.node, next.text, threshold, p.Leader, func(s *collectionState) {
			t := &s.passes[i]
			r := &s.copies[next.node]
			if e := s.copies[leader].entry; at == 0 && e.deleted && e.version < threshold {
				t.found = e.version
			}
			t.step++
			switch next.text {
			case raising:
				r.threshold = max(r.threshold, threshold)
			case marking:
				r.mark = max(r.mark, threshold)
				if c.Weaken == ActiveAtOnce {
					r.active = r.mark
				}
			case activating:
				r.active = max(r.active, threshold)
				if t.found != 0 && (int(t.step) == len(steps) || c.Weaken == PurgeEarly) {
					s.purgeable |= 1 << t.found
				}
			}
		})
	}
}

// gaveUp reports whether a pass was drained, and has no message left in flight.
func (t task) gaveUp() bool { return t.end != 0 && t.step == t.end }

// answers reports whether the replicas carry out a step of a pass. Only damage can prevent that.
func (c *collector) answers(step passStep, leader nodeID, threshold uint8) bool {
	if c.abstaining().has(step.node) {
		return false
	}
	switch step.text {
	case comparing:
		return !c.abstaining().has(leader)
	case marking:
		return c.from.copies[step.node].threshold >= threshold
	case activating:
		return c.from.copies[step.node].mark >= threshold
	}
	return true
}

func (r *copyState) adopt(mark uint8) {
	r.mark = max(r.mark, mark)
	r.active = max(r.active, mark)
}

// catchUp lets a replica take over another's active mark: threshold, comparison, mark.
func (c *collector) catchUp() {
	t := c.from.catchUp
	if t.step != 0 && c.abstaining().has(t.node) {
		return
	}
	voters := c.Replicas &^ c.abstaining()
	for source := range voters.all() {
		mark := c.from.copies[source].active
		for n := range voters.all() {
			if c.CatchUp && t.step == 0 && c.from.copies[n].mark < mark {
				c.step(n, "raises its threshold to mark # of @", mark, source.set(), func(s *collectionState) {
					s.catchUp = task{step: 1, node: n, sources: source.set(), mark: mark}
					s.copies[n].threshold = max(s.copies[n].threshold, mark)
				})
			}
		}
		if t.step == 1 && t.sources.has(source) && (c.agree(t.node, source, t.mark) || c.Weaken == CatchUpUnchecked) {
			c.step(t.node, comparing, t.mark, t.sources, func(s *collectionState) { s.catchUp.step++ })
		}
	}
	if t.step == 2 {
		c.step(t.node, "takes over mark #", t.mark, 0, func(s *collectionState) {
			s.copies[t.node].adopt(t.mark)
			s.catchUp = task{step: 3}
		})
	}
}

// rebalance syncs the new ring's replicas one after the other. Each copies from its sources, takes
// their highest threshold, compares with them again, and takes their highest mark.
func (c *collector) rebalance() {
	if c.from.synced == c.Next {
		return
	}
	t := c.from.sync
	switch {
	case !c.from.rebalancing:
		c.step(0, "starts the rebalance", 0, 0, func(s *collectionState) { s.rebalancing = true })
	case t.sources == 0:
		n := slices.Collect((c.Next &^ c.from.synced).all())[0]
		if c.abstaining().has(n) {
			return
		}
		if c.Full.has(n) {
			c.step(n, "is full and skips its sync", 0, 0, func(s *collectionState) {
				s.synced |= n.set()
				s.ringFenced |= n.set()
			})
			return
		}
		for _, sources := range subsets(c.Replicas, c.Replicas.size()-c.Replicas.majority()+1) {
			if sources == n.set() {
				c.step(n, "has nothing to copy", 0, 0, func(s *collectionState) {
					s.synced |= sources
					s.ringFenced |= sources
				})
			} else if sources.has(n) || !c.Replicas.has(n) {
				c.step(n, "starts to sync from @", 0, sources, func(s *collectionState) {
					s.sync = task{node: n, sources: sources &^ n.set()}
					s.ringFenced |= n.set()
				})
			}
		}
	case !c.abstaining().has(t.node):
		c.copyStep(t, syncCopy)
	}
}

// copyPurpose says why a replica copies the partition.
type copyPurpose int

const (
	syncCopy copyPurpose = iota
	healingCopy
)

// progress returns the task that tracks a copy.
func (s *collectionState) progress(purpose copyPurpose) *task {
	if purpose == healingCopy {
		return &s.damage.copy
	}
	return &s.sync
}

// copyStep adds the next step of a copy: one per source in each of two rounds, and a final one.
func (c *collector) copyStep(t task, purpose copyPurpose) {
	sources := slices.Collect(t.sources.all())
	source := sources[int(t.step)%len(sources)]
	own := c.from.copies[t.node]
	theirs := c.from.copies[source]
	if purpose == healingCopy && c.Weaken == HealsWithoutThreshold {
		theirs = copyState{entry: theirs.entry}
	}
	copied := theirs.version <= own.version || c.outranks(own, theirs)
	switch round := int(t.step) / len(sources); {
	case round == 2:
		c.step(t.node, "has completed its copy, with mark #", t.mark, 0, func(s *collectionState) { c.finishCopy(s, purpose) })
	case c.abstaining().has(source):
	case round == 0 && copied:
		c.step(t.node, "has copied from @", 0, source.set(), func(s *collectionState) {
			if purpose == syncCopy {
				s.ringFenced |= source.set()
			}
			next := s.progress(purpose)
			next.threshold = max(t.threshold, theirs.threshold)
			next.mark = max(t.mark, theirs.active)
			next.step++
			if int(next.step) == len(sources) {
				s.copies[t.node].threshold = max(own.threshold, next.threshold)
			}
		})
	case round == 1:
		// The implementation checks tombstones in every copy. Only healing is known to need that.
		checked := own.live() || (purpose == healingCopy && c.Weaken != TombstonesUnchecked)
		blocked := checked && own.version > theirs.version && own.version < theirs.threshold
		if c.Weaken == SyncUnchecked && !c.outranks(theirs, own) {
			blocked = false
		}
		if !blocked && (copied || own.version >= t.threshold) {
			c.step(t.node, "holds nothing that @ blocks", 0, source.set(), func(s *collectionState) { s.progress(purpose).step++ })
		}
	}
}

// finishCopy takes over the sources' mark, and completes the sync or the healing.
func (c *collector) finishCopy(s *collectionState, purpose copyPurpose) {
	t := *s.progress(purpose)
	if c.Weaken != SyncWithoutMark {
		s.copies[t.node].adopt(t.mark)
	}
	if purpose == healingCopy {
		c.voteAgain(s)
		return
	}
	s.sync = task{}
	s.synced |= t.node.set()
}
