package nodetest

import "time"

// These faults split the network as a ring change begins. Both rings then stay live, and one side may have a quorum in only one.

const (
	splitChangeFault  = "split change"
	fiveReplicasFault = "split change to five replicas"
)

func (n *nemesis) splitChange(victim string) repair {
	n.startChange(victim)
	return n.splitIfChanging(victim)
}

func (n *nemesis) splitChangeToFive(victim string) repair {
	if r := n.Node(victim).Ring(); r == nil || r.Record().Replicas == 5 {
		return notInjected
	}
	n.setReplicas(victim, 5)
	n.awaitChange(victim)
	return n.splitIfChanging(victim)
}

// splitIfChanging separates the victim and a companion from the other machines.
func (n *nemesis) splitIfChanging(victim string) repair {
	others := n.otherMachines(victim)
	if n.Node(victim).NextRing() == nil || len(others) < 2 {
		return notInjected
	}
	r := n.separate([]string{victim, others[0]}, others[1:])
	r.minLength = time.Second
	return r
}
