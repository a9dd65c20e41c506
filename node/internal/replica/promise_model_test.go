package replica

import (
	"errors"
	"math/bits"
	"testing"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// This is a model of conditional writes (docs/design/replication.md). It visits all states of one
// key on three replicas:
//
//   - Two replicas hold version 5, which is acknowledged, and one has missed it.
//   - An unconditional writer sends version 7 to some replicas, at any time.
//   - A conditional writer prepares ballot 9, and sends it if a majority reports nothing above 5.
//   - The node that wrote 5 changes it again without a prepare (node/internal/caspaxos/follow.go).
//   - Replicas restart any number of times, and lose the promises that are only in memory.
//   - Reads ask any two replicas, and return the newer version once two hold it.
//   - Repair offers any replica's entry to all, one message at a time (node/internal/coordinator/spread.go).
//
// Once 7 was returned, 9 must not be, because its condition was false. Nor may the change of 5 be,
// if its version is above 7. Once that change is acknowledged, 9 must not be returned. And repair
// must not restamp a key because of an entry that was acknowledged or replaced.

var (
	errStaleCondition = errors.New("a read returns a write whose condition was false")
	errChangedETag    = errors.New("repair changes the ETag of an acknowledged write")
)

// modelRules selects a scenario, and the rule that it weakens.
type modelRules struct {
	follow   uint8 // the version of the change of 5: 6 is its successor, and 8 is not; 0 for none
	repair   bool
	far      bool // ballot 9 is too far ahead of the clock to raise the ceiling
	incoming bool // the replicas are still receiving the partition, so they get no floor for it

	noFloor         bool // a restart ignores the ceiling
	lateCeiling     bool // a promise is answered before the ceiling is saved
	unlisted        bool // a promise that no floor will cover is not saved singly
	repairsPass     bool // every repair or transfer passes the floor
	minorityPasses  bool // an entry passes the floor although only one replica holds it
	nothingPasses   bool // repair restamps whatever a floor refuses
	restampsPromise bool // repair restamps what a write in progress blocks
	restampsNewer   bool // repair restamps a key that was written since the refusal
	unheeded        bool // replicas accept the change of 5 whatever they have promised

	damage damageRules // see promise_damage_model_test.go
	offers offerRules  // see promise_offer_model_test.go
}

const modelCeiling = 10 // above ballot 9

type modelReplica struct {
	held, ceiling, floor uint8
	promised, listed     bool  // ballot 9: in memory, and saved singly
	answered             uint8 // what it reported to the conditional writer; 0 for nothing yet
	beforeUnsynced       uint8 // what it holds after a restart, or 0 if its entry is synced
	healing              modelHealing
}

// modelRepair is a repair in progress. Its masks are sets of replicas.
type modelRepair struct{ version, asked, holders, floored uint8 }

type model struct {
	replicas  [3]modelReplica
	stored    [modelCeiling]uint8 // by version: the replicas that ever held it
	repair    modelRepair
	proposed  bool // the conditional writer sends 9
	returned7 bool
	damages   uint8

	// offered is the base from which 9 was computed, once it is sent as an offer.
	offered uint8
	// missedAcknowledged says that this base is older than 5.
	missedAcknowledged bool
}

type modelStep struct {
	What    string
	Replica int
}

func majority(replicas uint8) bool { return bits.OnesCount8(replicas) >= 2 }

// accepts reports whether a replica would store a version, if it has no floor.
func (r *modelReplica) accepts(v uint8) bool { return v > r.held && (v == 9 || !r.promised) }

func (m model) store(i int, v uint8) *model {
	r := &m.replicas[i]
	r.held = v
	r.beforeUnsynced = 0
	if v >= 9 { // The promise ends.
		r.promised = false
		r.listed = false
	}
	m.stored[v] |= 1 << i
	return &m
}

func (rules modelRules) expand(m *model, emit func(*model, modelStep)) error {
	for i := range m.replicas {
		step := func(what string, next *model) { emit(next, modelStep{what, i}) }
		rules.write(*m, i, step)
		rules.promise(*m, i, step)
		rules.deliverOffer(*m, i, step)
		if rules.repair && m.replicas[i].votes() {
			rules.offer(*m, i, step)
		}
		rules.damage.strike(*m, i, step)
		rules.damage.heal(*m, i, step)
	}
	return errors.Join(rules.read(*m, emit), rules.endRepair(*m, emit))
}

func (rules modelRules) write(m model, i int, step func(string, *model)) {
	r := m.replicas[i]
	if !rules.damage.writes(r) {
		return
	}
	if r.accepts(7) && r.floor <= 7 {
		step("7 arrives", m.store(i, 7))
	}
	if v := rules.follow; r.accepts(v) && r.floor <= v || rules.unheeded && v > r.held {
		step("the change of 5 arrives", m.store(i, v))
	}
	if m.proposed && r.accepts(9) && r.floor <= 9 {
		step("9 arrives", m.store(i, 9))
	}
}

func (rules modelRules) promise(m model, i int, step func(string, *model)) {
	change := func(what string, do func(r *modelReplica)) {
		next := m
		do(&next.replicas[i])
		step(what, &next)
	}
	if r := m.replicas[i]; r.answered == 0 && r.floor <= 9 && rules.damage.prepares(r) && rules.offers.prepares(i) {
		change("promises", func(r *modelReplica) {
			r.promised, r.answered, r.listed = true, r.held, (rules.far || rules.incoming) && !rules.unlisted
			rules.damage.notePromise(r)
			if !rules.far && !rules.incoming && !rules.lateCeiling {
				r.ceiling = modelCeiling
			}
		})
	}
	if rules.damage.noRestarts {
		return
	}
	change("saves a ceiling for another key", func(r *modelReplica) { r.ceiling = max(r.ceiling, 8) })
	change("restarts", func(r *modelReplica) {
		r.loseUnsynced()
		r.promised = r.listed
		r.floor = 0
		if !rules.noFloor && !rules.incoming {
			r.floor = r.ceiling
		}
		rules.damage.restart(r)
	})
}

func (rules modelRules) read(m model, emit func(*model, modelStep)) error {
	for left := range m.replicas {
		a, b := m.replicas[(left+1)%3], m.replicas[(left+2)%3]
		if min(a.answered, b.answered) > 0 && max(a.answered, b.answered) == 5 {
			next := m
			next.proposed = true
			emit(&next, modelStep{"the condition holds without", left})
		}
		if !rules.damage.reads(a) || !rules.damage.reads(b) {
			continue
		}
		newest := max(a.held, b.held)
		if newest < m.acknowledged() {
			return errLostWrite
		}
		for i, r := range m.replicas { // receives the read repair
			next := new(m)
			switch {
			case a.held == b.held:
			case !rules.damage.writes(r):
				continue
			case i == left && r.held == newest:
			case r.accepts(newest) && (r.floor <= newest || rules.repairsPass):
				next = m.store(i, newest)
			default:
				continue
			}
			missesWrite := m.missedAcknowledged || majority(m.stored[rules.follow])
			if (newest > 7 && m.returned7) || (newest == 9 && missesWrite) {
				return errStaleCondition
			}
			next.returned7 = m.returned7 || newest == 7
			emit(next, modelStep{"a read returns after a repair of", i})
		}
	}
	return nil
}

// offer starts a repair of replica i's entry, or delivers the current repair's entry to it.
func (rules modelRules) offer(m model, i int, step func(string, *model)) {
	r, v, bit := m.replicas[i], m.repair.version, uint8(1)<<i
	switch {
	case v == 0:
		m.repair = modelRepair{version: r.held, asked: bit, holders: bit}
		step("repair reads", &m)
	case m.repair.asked&bit == 0:
		m.repair.asked |= bit
		switch {
		case r.held == v || r.accepts(v) && r.floor <= v:
			m.repair.holders |= bit
			m = *m.store(i, v)
		case r.accepts(v):
			m.repair.floored |= bit
		}
		step("repair offers its entry", &m)
	case r.accepts(v) && !rules.nothingPasses && (majority(m.repair.holders) || rules.minorityPasses):
		step("repair passes the floor", m.store(i, v))
	}
}

// endRepair checks the decision to restamp. The restamp itself is a conditional write like 9.
func (rules modelRules) endRepair(m model, emit func(*model, modelStep)) error {
	const all = 0b111
	r := m.repair
	if r.asked != all {
		return nil
	}
	inProgress := r.holders|r.floored != all // a replica has promised or stored a newer version
	restamps := r.floored != 0 && !inProgress && (!majority(r.holders) || rules.nothingPasses) ||
		inProgress && rules.restampsPromise
	// With minorityPasses, only the stale condition that follows is of interest.
	for v := r.version; restamps && !rules.minorityPasses && v < modelCeiling; v++ {
		if majority(m.stored[v]) && (v == r.version || rules.restampsNewer) {
			return errChangedETag
		}
	}
	m.repair = modelRepair{}
	emit(&m, modelStep{What: "repair ends"})
	return nil
}

// check searches all states, and requires the verdict want.
func (rules modelRules) check(t *testing.T, want error) {
	t.Helper()
	start := model{replicas: [3]modelReplica{{held: 5}, {held: 5}, {held: 3}}}
	start.stored[5] = 0b011
	space := search.Space[model, model, modelStep]{Initial: []model{start}, Key: func(m *model) model { return *m }, Expand: rules.expand}
	states, err := space.Check()
	t.Logf("%d states: %v", states, err)
	if !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
}

func TestRulesOfPromises(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rules modelRules
		want  error
	}{
		"ceiling":                     {modelRules{repair: true}, nil},
		"no floor":                    {modelRules{noFloor: true}, errStaleCondition},
		"ceiling saved late":          {modelRules{lateCeiling: true}, errStaleCondition},
		"every repair passes":         {modelRules{repairsPass: true}, errStaleCondition},
		"a minority's entry passes":   {modelRules{repair: true, minorityPasses: true}, errStaleCondition},
		"no entry passes":             {modelRules{repair: true, nothingPasses: true}, errChangedETag},
		"restamp during a write":      {modelRules{repair: true, restampsPromise: true}, errChangedETag},
		"restamp after a write":       {modelRules{repair: true, restampsNewer: true}, errChangedETag},
		"far ballot":                  {modelRules{far: true}, nil},
		"far ballot, unlisted":        {modelRules{far: true, unlisted: true}, errStaleCondition},
		"incoming partition":          {modelRules{incoming: true}, nil},
		"incoming, unlisted":          {modelRules{incoming: true, unlisted: true}, errStaleCondition},
		"followed":                    {modelRules{follow: 6}, nil},
		"followed by a fresh version": {modelRules{follow: 8}, errStaleCondition},
		"followed despite promises":   {modelRules{follow: 6, unheeded: true}, errStaleCondition},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.rules.check(t, c.want)
		})
	}
}
