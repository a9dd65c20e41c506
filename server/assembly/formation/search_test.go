package formation

import (
	"testing"

	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// TestFormationSearch draws its plan from the seed.
func TestFormationSearch(t *testing.T) {
	t.Parallel()
	simulate(t, drawPlan)
}

// simulate carries out the plan for a test's seed.
func simulate(t *testing.T, planFor func(seed uint64) plan) {
	simnet.Run(t, func(t *testing.T) {
		seed := simnet.NextSeed(t)
		p := planFor(seed)
		t.Logf("%+v", p)
		w := newWorld(t, &p, seed)

		w.scheduleStarts()
		w.schedule(p.whileStarting)
		w.await("a cluster", w.census.anyCluster)
		w.schedule(p.afterCreation)
		w.settle()
		for _, faults := range p.rounds {
			w.schedule(faults)
			w.settle()
		}
		w.verifyWrites()
	})
}
