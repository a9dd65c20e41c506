package nodetest

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// A cluster with the memory store loses a store with every process. So a crash counts as a lost store. Nodes also
// get SIGTERM, several at once, and must exit in an order that needs no recovery.

const (
	stopFault     = "stop together"
	fullStopFault = "stop together with full stores"
)

// mustStay reports whether a node is the first one of a memory cluster. It stays, so that the data has a place to be.
func (n *nemesis) mustStay(name string) bool { return n.opts.Forgetful && name == n.founder }

func (n *nemesis) crashMemoryNode(victim string) repair {
	if !n.mayDestroy(victim) {
		return notInjected
	}
	n.noteDestroyed(victim)
	n.operator.kill(victim, false)
	return repair{do: n.operator.startExited}
}

// mayHideNodes reports whether a kind of fault can keep a running node from answering.
func mayHideNodes(fault string) bool {
	cuts := []string{"partition", "one-way cut", splitChangeFault, fiveReplicasFault}
	return strings.HasPrefix(fault, "pause") || slices.Contains(cuts, fault)
}

// stopTogether sends SIGTERM to several nodes.
func (n *nemesis) stopTogether(string) repair {
	n.operator.startExited()
	if len(n.operator.stillTerminating()) > 0 {
		return notInjected
	}
	victims := slices.DeleteFunc(n.healthy(), n.mustStay)
	n.dice.Shuffle(len(victims), func(i, j int) { victims[i], victims[j] = victims[j], victims[i] })
	count := min(2+n.dice.IntN(3), len(victims))
	if slices.ContainsFunc(n.plan.faults, mayHideNodes) || mayHideNodes(n.plan.firstFault) {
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
	if len(n.destroyed) > 0 {
		n.killAfterGracePeriod()
	}
	n.operator.completeRestarts()
}

// killAfterGracePeriod kills the nodes that do not exit, as a supervisor would. After a crash, they may rightly
// wait for an operator.
func (n *nemesis) killAfterGracePeriod() {
	deadline := time.Now().Add(2 * afterDrainTimeout)
	for len(n.operator.stillTerminating()) > 0 && time.Now().Before(deadline) {
		n.operator.startExited()
		n.operator.pass(time.Second)
	}
	for _, name := range n.operator.stillTerminating() {
		n.noteDestroyed(name)
		n.operator.kill(name, false)
	}
}
