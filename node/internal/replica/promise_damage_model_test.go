package replica

import (
	"errors"
	"math/bits"
	"testing"
)

// This file adds damage to the model of promise_model_test.go. A replica loses its entry at any
// time, keeps its open promise, and abstains. To vote again:
//
//  1. It saves a floor above the ballots that it has promised. A promise ends when the replica
//     stores that version, so it is lost with the entry, while the write may still reach others.
//  2. It drains the coordinators, which then no longer count its earlier votes.
//  3. It copies from both other replicas, which must not abstain. An entry below its floor is
//     stored only if a majority has held it.
//
// A rewrite ends every older write, so the model stops where the copy would need one.

var errLostWrite = errors.New("a read misses an acknowledged write")

// modelMissing is the version of a key that a replica has lost.
const modelMissing = 1

// damageRules selects how often damage strikes, and the rule that is weakened.
type damageRules struct {
	times      uint8
	noRestarts bool // replicas keep running, which makes the search much smaller

	noFloor         bool // a damaged replica raises no floor
	ceilingAsFloor  bool // its floor is the ceiling, which does not cover listed promises
	volatileFloor   bool // a restart loses that floor
	volatileBallot  bool // a restart forgets the ballot of a listed promise that has ended
	answersReads    bool // a damaged replica answers reads
	answersPrepares bool // it answers prepares
	confirmsWrites  bool // it stores and confirms writes
	noDrain         bool // coordinators keep counting its lost votes
	oneSource       bool // it copies from one replica
	anySource       bool // it copies from a replica that abstains
}

// modelPhase is a replica's progress from damage back to voting.
type modelPhase uint8

const (
	phaseVoting modelPhase = iota
	phaseDamaged
	phaseDraining
	phaseCopying
)

// modelHealing is what a replica keeps in order to heal. All of it survives a restart.
type modelHealing struct {
	phase   modelPhase
	ballot  uint8 // the highest that it has promised
	floor   uint8
	sources uint8 // the set of replicas that it has read
	newest  uint8 // the highest version among them
}

func (r *modelReplica) votes() bool { return r.healing.phase == phaseVoting }

func (d damageRules) reads(r modelReplica) bool    { return r.votes() || d.answersReads }
func (d damageRules) prepares(r modelReplica) bool { return r.votes() || d.answersPrepares }
func (d damageRules) writes(r modelReplica) bool   { return r.votes() || d.confirmsWrites }

// notePromise records ballot 9. Scenarios without damage do not need it, and have fewer states.
func (d damageRules) notePromise(r *modelReplica) {
	if d.times > 0 {
		r.healing.ballot = 9
	}
}

// restart restores the floor of a replica that has been damaged.
func (d damageRules) restart(r *modelReplica) {
	if d.volatileBallot && !r.promised && r.ceiling <= r.healing.ballot {
		r.healing.ballot = 0
	}
	if !d.volatileFloor {
		r.floor = max(r.floor, r.healing.floor)
	}
}

// strike adds the discovery of damage on replica i, which may be healing.
func (d damageRules) strike(m model, i int, step func(string, *model)) {
	if m.damages == d.times {
		return
	}
	r := &m.replicas[i]
	m.damages++
	r.held = modelMissing
	r.healing = modelHealing{phase: phaseDamaged, ballot: r.healing.ballot, floor: r.healing.floor}
	step("loses its entry", &m)
}

// heal adds replica i's next steps toward voting again.
func (d damageRules) heal(m model, i int, step func(string, *model)) {
	r := &m.replicas[i]
	switch r.healing.phase {
	case phaseVoting:
	case phaseDamaged:
		r.healing.floor = d.floorOf(*r)
		r.floor = max(r.floor, r.healing.floor)
		r.promised = false // The floor takes its place.
		r.healing.phase = phaseDraining
		step("raises its floor", &m)
	case phaseDraining:
		if !d.noDrain {
			m.forgetVotes(i)
		}
		r.healing.phase = phaseCopying
		step("has drained the replicas", &m)
	case phaseCopying:
		d.readSources(m, i, step)
		d.finishCopy(m, i, step)
	}
}

// floorOf returns the lowest floor that covers a replica's promises. A higher one only refuses more.
func (d damageRules) floorOf(r modelReplica) uint8 {
	switch {
	case d.ceilingAsFloor:
		return r.ceiling
	case d.noFloor, r.healing.ballot == 0:
		return r.healing.floor
	}
	return r.healing.ballot + 1
}

// forgetVotes removes replica i from the quorums that are incomplete. All messages stay in flight.
func (m *model) forgetVotes(i int) {
	bit := uint8(1) << i
	m.replicas[i].answered = 0
	for v, holders := range m.stored {
		if !majority(holders) {
			m.stored[v] &^= bit
		}
	}
	if m.repair.holders&bit != 0 && !majority(m.repair.holders) {
		m.repair = modelRepair{}
	}
}

func (d damageRules) readSources(m model, i int, step func(string, *model)) {
	for j, source := range m.replicas {
		bit := uint8(1) << j
		if j == i || m.replicas[i].healing.sources&bit != 0 || !source.votes() && !d.anySource {
			continue
		}
		next := m
		healing := &next.replicas[i].healing
		healing.sources |= bit
		healing.newest = max(healing.newest, source.held)
		step("reads a source", &next)
	}
}

// finishCopy stores the newest entry of the sources. The replica votes once it has that of both.
func (d damageRules) finishCopy(m model, i int, step func(string, *model)) {
	r := &m.replicas[i]
	need := 2
	if d.oneSource {
		need = 1
	}
	if v := r.healing.newest; v > r.held {
		if r.accepts(v) && (r.floor <= v || majority(m.stored[v])) {
			step("stores the copy", m.store(i, v))
		}
	} else if bits.OnesCount8(r.healing.sources) >= need {
		r.healing = modelHealing{ballot: r.healing.ballot, floor: r.healing.floor}
		step("votes again", &m)
	}
}

// acknowledged returns the highest version that a majority has confirmed.
func (m *model) acknowledged() (version uint8) {
	for v, holders := range m.stored {
		if majority(holders) {
			version = uint8(v)
		}
	}
	return version
}

func TestRulesOfPromisesAfterDamage(t *testing.T) {
	if testing.Short() {
		t.Skip("it searches the states of the model")
	}
	t.Parallel()
	for name, c := range map[string]struct {
		rules  modelRules
		damage damageRules
		want   error
	}{
		"once":                   {modelRules{}, damageRules{times: 1, noRestarts: true}, nil},
		"twice":                  {modelRules{}, damageRules{times: 2, noRestarts: true}, nil},
		"followed":               {modelRules{follow: 6}, damageRules{times: 1, noRestarts: true}, nil},
		"incoming partition":     {modelRules{incoming: true}, damageRules{times: 1}, nil},
		"no floor":               {modelRules{}, damageRules{times: 1, noRestarts: true, noFloor: true}, errStaleCondition},
		"ceiling as floor":       {modelRules{far: true}, damageRules{times: 1, noRestarts: true, ceilingAsFloor: true}, errStaleCondition},
		"floor not saved":        {modelRules{incoming: true}, damageRules{times: 1, volatileFloor: true}, errStaleCondition},
		"ballot not saved":       {modelRules{incoming: true}, damageRules{times: 1, volatileBallot: true}, errStaleCondition},
		"answers reads":          {modelRules{}, damageRules{times: 1, noRestarts: true, answersReads: true}, errLostWrite},
		"answers prepares":       {modelRules{}, damageRules{times: 1, noRestarts: true, answersPrepares: true}, errStaleCondition},
		"confirms writes":        {modelRules{}, damageRules{times: 1, noRestarts: true, confirmsWrites: true}, errStaleCondition},
		"no drain":               {modelRules{}, damageRules{times: 1, noRestarts: true, noDrain: true}, errLostWrite},
		"one source":             {modelRules{}, damageRules{times: 1, noRestarts: true, oneSource: true}, errLostWrite},
		"a source that abstains": {modelRules{}, damageRules{times: 2, noRestarts: true, anySource: true}, errLostWrite},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.rules.damage = c.damage
			c.rules.check(t, c.want)
		})
	}
}
