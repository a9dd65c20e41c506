package replica

import (
	"math/bits"
	"testing"
)

// This file adds offers to the model of promise_model_test.go (offer.go, and node/internal/caspaxos/offer.go). The
// conditional writer is one of the replicas, and has no prepare round:
//
//  1. Its own replica promises ballot 9, and reports the base. That may be the stale version 3.
//  2. Another replica stores 9 if it holds nothing newer than the base. It checks and stores in one step, and saves no promise.
//  3. The writer's replica stores 9 after another has. It need not sync if both others have.
//
// The release of a claim is the change of 5, which follows its ballot while another node makes an offer.

// offerRules selects the writer, and the rule that is weakened.
type offerRules struct {
	enabled bool
	writer  int

	unpromised   bool // the writer reads its base without a promise
	unchecked    bool // the others store the offer whatever they hold
	ownFirst     bool // the writer's replica stores it before another has
	unsyncedSoon bool // that replica skips its sync after one vote
}

// prepares reports whether replica i is asked for a promise.
func (o offerRules) prepares(i int) bool { return !o.enabled || i == o.writer }

func (r *modelReplica) loseUnsynced() {
	if r.beforeUnsynced != 0 {
		r.held = r.beforeUnsynced
		r.beforeUnsynced = 0
	}
}

// deliverOffer adds the steps in which replica i sends or stores the offer.
func (rules modelRules) deliverOffer(m model, i int, step func(string, *model)) {
	o := rules.offers
	r := m.replicas[i]
	switch {
	case !o.enabled:
		return
	case m.offered == 0:
		o.send(m, i, step)
		return
	case !rules.damage.writes(r) || !r.accepts(9) || r.floor > 9:
		return
	}

	if i != o.writer {
		if r.held <= m.offered || o.unchecked {
			rules.damage.notePromise(&m.replicas[i])
			step("the offer arrives", m.store(i, 9))
		}
		return
	}
	votes := bits.OnesCount8(m.stored[9] &^ (1 << i))
	if votes > 0 || o.ownFirst {
		step("stores its offer", m.store(i, 9))
	}
	if votes == 2 || (votes == 1 && o.unsyncedSoon) {
		next := m.store(i, 9)
		next.replicas[i].beforeUnsynced = r.held
		step("stores its offer without a sync", next)
	}
}

// send makes the offer if the condition holds for the writer's base.
func (o offerRules) send(m model, i int, step func(string, *model)) {
	r := &m.replicas[i]
	if i != o.writer || r.answered == 0 || r.answered > 5 {
		return
	}
	m.offered = r.answered
	m.missedAcknowledged = r.answered < 5
	if o.unpromised {
		r.promised = false
	}
	step("makes its offer", &m)
}

func TestRulesOfOffers(t *testing.T) {
	t.Parallel()
	const stale = 2
	once := damageRules{times: 1, noRestarts: true}
	onceWithoutFloor := damageRules{times: 1, noRestarts: true, noFloor: true}
	for name, c := range map[string]struct {
		rules  modelRules
		offers offerRules
		want   error
	}{
		"with repairs":            {modelRules{repair: true}, offerRules{}, nil},
		"beside a release":        {modelRules{follow: 6}, offerRules{}, nil},
		"from a stale replica":    {modelRules{follow: 6}, offerRules{writer: stale}, nil},
		"far ballot":              {modelRules{far: true}, offerRules{}, nil},
		"with damage":             {modelRules{damage: once}, offerRules{}, nil},
		"damage without a floor":  {modelRules{damage: onceWithoutFloor}, offerRules{}, errStaleCondition},
		"without a promise":       {modelRules{}, offerRules{unpromised: true}, errStaleCondition},
		"promise not saved":       {modelRules{lateCeiling: true}, offerRules{}, errStaleCondition},
		"unchecked":               {modelRules{}, offerRules{unchecked: true}, errStaleCondition},
		"own replica first":       {modelRules{}, offerRules{writer: stale, ownFirst: true}, errStaleCondition},
		"unsynced after one vote": {modelRules{}, offerRules{unsyncedSoon: true}, errLostWrite},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.rules.offers = c.offers
			c.rules.offers.enabled = true
			c.rules.check(t, c.want)
		})
	}
}
