package nodetest

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// A cluster with the memory store loses a store with every process. So its nodes never crash in a search. They
// get SIGTERM, several at once, and must exit in an order that needs no recovery.

const (
	stopFault     = "stop together"
	fullStopFault = "stop together with full stores"
)

// memoryFaults are the kinds of fault that only clusters with the memory store get.
var memoryFaults = map[string]func(n *nemesis, victim string) repair{
	stopFault:     (*nemesis).stopTogether,
	fullStopFault: (*nemesis).stopWithFullStores,
}

// drawPlanWithAnyStore is drawPlan, but gives some clusters the memory store.
func drawPlanWithAnyStore(seed uint64) searchPlan {
	if rand.New(rand.NewPCG(seed, 47)).IntN(8) == 0 {
		return drawMemoryPlan(seed)
	}
	return drawPlan(seed)
}

func drawMemoryPlan(seed uint64) searchPlan {
	dice := rand.New(rand.NewPCG(seed, 48))
	p := drawPlan(seed)
	p.nodes = max(p.nodes, 3+dice.IntN(4))
	p.options.Forgetful = true
	p.options.damages = false
	p.outage = 0
	p.faults = []string{oneOf(dice, stopFault, fullStopFault), oneOf(dice, stopFault, fullStopFault)}
	for range dice.IntN(3) {
		p.faults = append(p.faults, oneOf(dice, "join", "layout", "replicas", "slow links", "full store", "pause", "partition"))
	}
	return p
}

// stopTogether sends SIGTERM to several nodes. The first node stays, so that the data has a place to be.
func (n *nemesis) stopTogether(string) repair {
	n.operator.startExited()
	if len(n.operator.stillTerminating()) > 0 {
		return repair{}
	}
	victims := slices.DeleteFunc(n.healthy(), func(name string) bool { return name == n.founder })
	n.dice.Shuffle(len(victims), func(i, j int) { victims[i], victims[j] = victims[j], victims[i] })
	count := min(2+n.dice.IntN(3), len(victims))
	if slices.Contains(n.plan.faults, "partition") || slices.Contains(n.plan.faults, "pause") {
		// A majority that stops while it hears no other member is a cluster that stops.
		count = min(count, n.fewestMembers()/2)
	}
	n.operator.terminate(victims[:count]...)
	return repair{}
}

// fewestMembers returns the size of the smallest ring that a running node knows.
func (n *nemesis) fewestMembers() int {
	fewest := maxMachines
	for _, name := range n.Live() {
		if current := n.Node(name).Ring(); current != nil {
			newest := cmp.Or(n.Node(name).NextRing(), current)
			fewest = min(fewest, len(current.Members()), len(newest.Members()))
		}
	}
	return fewest
}

func (n *nemesis) stopWithFullStores(victim string) repair {
	n.operator.shrinkStores()
	return n.stopTogether(victim)
}

// finishStops may let the drains time out. It then adds space, and restarts the nodes as they exit.
func (n *nemesis) finishStops() {
	n.operator.pass(oneOf(n.dice, time.Second, afterDrainTimeout))
	n.operator.startExited()
	n.operator.addSpace(slices.Sorted(maps.Keys(n.operator.running)))
	n.operator.completeRestarts()
}
