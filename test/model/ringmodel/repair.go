package ringmodel

import (
	"fmt"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// A damaged replica's promise floor refuses an entry on which its sources disagree, and their promises can keep them
// from agreeing. Only a rewrite under a higher ballot ends that. It needs a majority of every live ring, which may
// be impossible without the damaged replicas. So they take part in its prepare round:
//
//  1. A damaged replica promises, and answers with what it has copied so far. It stores no proposal.
//  2. The round also needs N-W+1 intact replicas of the ring that is read. They have every acknowledged write.
//  3. The round is abandoned if its coordinator's reads have moved before it has all promises.
//  4. A floor does not replace a promise from rule 1. No drain has waited for that round, so it may yet miss an
//     entry that passes the floor.

// Repair is a scenario in which replicas are damaged while a rebalance, a write and a rewrite are in progress.
// The promises of an incomplete rewrite also stand for those of an interrupted conditional write.
type Repair struct {
	Old, New Set // These are the replicas. They are equal if the ring does not change.
	Damaged  Set // Each of these can be damaged once, at any time.
	Removed  Set // These old replicas can confirm the write, and do nothing else.
	Weaken   RepairWeakness
}

// RepairWeakness disables one rule of the rewrite. Zero is the real protocol.
type RepairWeakness uint8

const (
	// NoPromiseWhileDamaged keeps damaged replicas out of the round.
	NoPromiseWhileDamaged RepairWeakness = iota + 1
	// HidesPartialCopy makes a damaged replica answer that it holds nothing.
	HidesPartialCopy
	// NoIntactQuorum disables rule 2.
	NoIntactQuorum
	// IgnoresMovedReads disables rule 3.
	IgnoresMovedReads
	// FloorReplacesEveryPromise disables rule 4.
	FloorReplacesEveryPromise
	// OnlyReadRing asks for no promises in the other ring.
	OnlyReadRing
)

// The versions and floors of the key, in ascending order.
const (
	initialVersion value = iota + 1
	writeVersion
	lowFloor
	firstBallot
	highFloor // It is the floor of a replica that has promised firstBallot.
	secondBallot
)

// stage is the progress of the rebalance.
type stage uint8

const (
	syncing   stage = iota // The write may still be one that knows only the old ring.
	allSynced              // It needs both rings.
	onNewRing              // The old ring is dropped.
)

type repairReplica struct {
	held, promise, floor value
	healing              healing
	promisedWhileDamaged bool
}

func (r repairReplica) accepts(v value) bool { return v > r.held && v >= max(r.promise, r.floor) }

// nextFloor returns a floor above all that the replica has promised.
func (r repairReplica) nextFloor() value { return max(lowFloor, r.floor, r.promise+1) }

// rewriteRound is the round with firstBallot.
type rewriteRound struct {
	newRingOnly bool // It began after the old ring was dropped.
	promised    Set
	intact      Set // These were not damaged when they promised.
	foundWrite  bool
	proposed    bool
}

type repairState struct {
	replicas  [maxNodes]repairReplica
	round     rewriteRound
	stage     stage
	struck    Set  // These have been damaged.
	confirmed Set  // Their votes for the write count.
	visible   bool // The write was acknowledged or read.
}

// drain removes n's votes from the quorums that are incomplete. All messages stay in flight.
func (s *repairState) drain(n nodeID) {
	s.confirmed &^= n.set()
	s.round.promised &^= n.set()
	s.round.intact &^= n.set()
}

// repairSearch generates the steps from one state.
type repairSearch struct {
	Repair
	from       repairState
	next       repairState // It is a buffer for step.
	emit       func(*repairState, event)
	progressed bool
}

// CheckRepair searches all states. It returns [ErrStaleRead] if a visible write can be missed or overwritten, and
// [ErrStuck] if the repairs and the rebalance can stop although enough sources are left.
func CheckRepair(r Repair) (states int, err error) {
	var start repairState
	for n := range r.Old.all() {
		start.replicas[n].held = initialVersion
	}
	if r.Old == r.New {
		start.stage = onNewRing
		start.round.newRingOnly = true
	}
	return search.Space[repairState, repairState, event]{
		Initial: []repairState{start},
		Key:     func(s *repairState) repairState { return *s },
		Expand: func(s *repairState, emit func(*repairState, event)) error {
			x := repairSearch{Repair: r, from: *s, emit: emit}
			return x.expand()
		},
	}.Check()
}

func (x *repairSearch) expand() error {
	if err := x.lostWrite(); err != nil {
		return err
	}
	for n := range x.running().all() {
		x.copySteps(n)
		x.healSteps(n)
		x.answerRewrite(n)
	}
	x.coordinateRewrite()
	x.rebalance()

	isComplete := x.from.stage == onNewRing && x.New&^x.voters() == 0
	if !x.progressed && !isComplete && x.areEnoughSources(x.voters()) {
		return ErrStuck
	}
	x.optionalSteps()
	return nil
}

// step emits the state that change makes of the current one, if they differ.
func (x *repairSearch) step(e event, change func(*repairState)) {
	x.next = x.from
	s := &x.next
	change(s)
	for n := range (x.Old | x.New).all() {
		if r := s.replicas[n]; r.held == writeVersion && r.healing == voting {
			s.confirmed |= n.set()
		}
	}
	inOld := s.stage == onNewRing || s.confirmed.hasMajorityOf(x.Old)
	inNew := s.stage == syncing || s.confirmed.hasMajorityOf(x.New)
	if s.visible || (inOld && inNew) {
		s.visible = true
		s.confirmed = 0
	}
	if *s != x.from {
		x.progressed = true
		x.emit(s, e)
	}
}

func (x *repairSearch) running() Set { return (x.Old | x.New) &^ x.Removed }

func (x *repairSearch) voters() Set { return x.votersBetween(0, secondBallot) }

// votersBetween returns the running, intact replicas whose versions are in an inclusive range.
func (x *repairSearch) votersBetween(lowest, highest value) (nodes Set) {
	for n := range x.running().all() {
		if r := x.from.replicas[n]; r.healing == voting && lowest <= r.held && r.held <= highest {
			nodes |= n.set()
		}
	}
	return nodes
}

func (x *repairSearch) readRing() Set {
	if x.from.stage == onNewRing {
		return x.New
	}
	return x.Old
}

func (x *repairSearch) areEnoughSources(nodes Set) bool {
	return nodes.meetsEveryMajorityOf(x.readRing())
}

// hasCopied reports whether enough sources have nothing newer than n.
func (x *repairSearch) hasCopied(n nodeID) bool {
	return x.areEnoughSources(x.votersBetween(0, x.from.replicas[n].held))
}

// lostWrite is the safety check.
func (x *repairSearch) lostWrite() error {
	if !x.from.visible {
		return nil
	}
	if round := x.from.round; round.proposed && !round.foundWrite {
		return fmt.Errorf("%w: the rewrite restores the value from before a visible write", ErrStaleRead)
	}
	if stale := x.votersBetween(0, initialVersion); stale.hasMajorityOf(x.readRing()) {
		return fmt.Errorf("%w: %v miss a visible write", ErrStaleRead, stale)
	}
	return nil
}

// optionalSteps adds the steps on which progress must not depend.
func (x *repairSearch) optionalSteps() {
	for n := range (x.Old | x.New).all() {
		if r := x.from.replicas[n]; r.healing == voting && r.accepts(writeVersion) {
			x.step(event{actor: n, text: "stores the write"}, func(s *repairState) { s.replicas[n].held = writeVersion })
		}
	}
	for n := range (x.running() &^ x.voters()).all() {
		x.step(event{actor: n, text: "restarts, which makes its promise a floor"}, func(s *repairState) {
			s.replicas[n] = repairReplica{held: s.replicas[n].held, floor: s.replicas[n].nextFloor(), healing: draining}
		})
	}
	for n := range (x.Damaged &^ x.from.struck).all() {
		x.step(event{actor: n, text: "finds damage"}, func(s *repairState) {
			s.struck |= n.set()
			s.replicas[n].held = 0
			s.replicas[n].healing = draining
		})
	}
}

// copySteps adds n's copies for a sync, a read repair or its own repair. In its own repair, an entry passes the
// floor if enough sources hold it.
func (x *repairSearch) copySteps(n nodeID) {
	if x.from.replicas[n].healing == draining {
		return
	}
	for source := range (x.voters() & x.readRing()).all() {
		target := x.from.replicas[n]
		v := x.from.replicas[source].held
		if target.healing == copying && x.areEnoughSources(x.votersBetween(v, v)) {
			target.floor = 0
		}
		if target.accepts(v) {
			x.step(event{n, "copies version # from @", uint8(v), source.set()}, func(s *repairState) { s.replicas[n].held = v })
		}
	}
}

// healSteps starts or completes an attempt to repair n. An attempt can start over at any time.
func (x *repairSearch) healSteps(n nodeID) {
	r := x.from.replicas[n]
	if r.healing == voting {
		return
	}
	x.step(event{actor: n, text: "begins an attempt, and raises its floor"}, func(s *repairState) {
		if r.healing == draining {
			s.drain(n)
		}
		self := &s.replicas[n]
		self.healing = copying
		self.floor = r.nextFloor()
		if !r.promisedWhileDamaged || x.Weaken == FloorReplacesEveryPromise {
			self.promise = 0
		}
	})
	if r.healing == copying && x.hasCopied(n) {
		x.step(event{actor: n, text: "votes again"}, func(s *repairState) { s.replicas[n].healing = voting })
	}
}

// rebalance adds the next stage. The main model checks the steps in between.
func (x *repairSearch) rebalance() {
	switch x.from.stage {
	case syncing:
		for n := range x.New.all() {
			if !x.voters().has(n) || !x.hasCopied(n) {
				return
			}
		}
		x.step(event{text: "sees that all have synced"}, func(s *repairState) { s.stage = allSynced })
	case allSynced:
		x.step(event{text: "sees the old ring dropped"}, func(s *repairState) {
			s.stage = onNewRing
			s.confirmed = 0
		})
	}
}

// promisers returns the replicas that answer the prepare round.
func (x *repairSearch) promisers() Set {
	if x.Weaken == NoPromiseWhileDamaged {
		return x.voters()
	}
	return x.running()
}

// answerRewrite adds n's answer to the prepare or accept round.
func (x *repairSearch) answerRewrite(n nodeID) {
	r := x.from.replicas[n]
	if !r.accepts(firstBallot) {
		return
	}
	isIntact := r.healing == voting
	switch proposed := x.from.round.proposed; {
	case proposed && isIntact:
		x.step(event{actor: n, text: "stores the rewrite"}, func(s *repairState) { s.replicas[n].held = firstBallot })
	case !proposed && x.promisers().has(n):
		x.step(event{actor: n, text: "promises, and holds version #", number: uint8(r.held)}, func(s *repairState) {
			s.replicas[n].promise = firstBallot
			s.round.promised |= n.set()
			if isIntact {
				s.round.intact |= n.set()
			} else {
				s.replicas[n].promisedWhileDamaged = true
			}
			if r.held == writeVersion && (isIntact || x.Weaken != HidesPartialCopy) {
				s.round.foundWrite = true
			}
		})
	}
}

// hasQuorums reports whether a round has the promises that it needs.
func (x *repairSearch) hasQuorums(round rewriteRound) bool {
	read := x.Old
	if round.newRingOnly {
		read = x.New
	}
	inRead := MajorityOrSurvivors(round.promised, read, read&^x.Removed)
	inNew := round.promised.hasMajorityOf(x.New) || x.Weaken == OnlyReadRing
	seesAllWrites := round.intact.meetsEveryMajorityOf(read) || x.Weaken == NoIntactQuorum
	return inRead && inNew && seesAllWrites
}

// coordinateRewrite adds the steps of the rewrite's coordinator.
func (x *repairSearch) coordinateRewrite() {
	round := x.from.round
	hasMoved := x.from.stage == onNewRing
	isOutdated := hasMoved && !round.newRingOnly
	if isOutdated && !round.proposed {
		x.step(event{text: "prepares again under the new ring"}, func(s *repairState) { s.round = rewriteRound{newRingOnly: true} })
	}
	if x.hasQuorums(round) && (!isOutdated || x.Weaken == IgnoresMovedReads) {
		x.step(event{text: "proposes the rewrite"}, func(s *repairState) {
			s.round = rewriteRound{proposed: true, foundWrite: round.foundWrite}
		})
	}

	// A floor above the first ballot takes a second round. It is one step, because it only has to show progress.
	retry := rewriteRound{newRingOnly: hasMoved, promised: x.promisers(), intact: x.voters()}
	if !x.progressed && x.hasHighFloor() && x.hasQuorums(retry) {
		x.step(event{text: "rewrites under a higher ballot"}, func(s *repairState) {
			for n := range retry.intact.all() {
				s.replicas[n].held = secondBallot
			}
		})
	}
}

func (x *repairSearch) hasHighFloor() bool {
	for _, r := range x.from.replicas {
		if r.floor == highFloor {
			return true
		}
	}
	return false
}
