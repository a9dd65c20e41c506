package nodetest

import (
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// These faults destroy data. Unless the plan exceeds the guarantees, they spare the copies that a partition needs.

const (
	damageFault      = "damaged partitions"
	wipeFault        = "wipe"
	replacementFault = "replacement"
)

// damagePartitions removes some partitions from a store. Sometimes half of their entries can be salvaged. The repair
// can begin at once, or after a while.
func (n *nemesis) damagePartitions(victim string) repair {
	current := n.Node(victim).Ring()
	if current == nil {
		return notInjected
	}
	partitions := n.dice.Perm(n.opts.Partitions)[:1+n.dice.IntN(n.opts.Partitions/2)]
	if !n.plan.exceedsGuarantees {
		needed := n.exposedWithout(victim)
		partitions = slices.DeleteFunc(partitions, func(p int) bool { return slices.Contains(needed, p) })
	}
	if len(partitions) == 0 {
		return notInjected
	}
	if current.IndexOf(n.storageOf(victim)) < 0 {
		n.damagedNonMember = true
	}
	readable := oneOf(n.dice, nil, func(*kv.Entry) bool { return n.dice.IntN(2) == 0 })
	emptied := n.damage(victim, partitions, readable)
	if n.dice.IntN(3) == 0 {
		return repair{do: emptied}
	}
	emptied()
	return repair{}
}

// mayDestroy reports whether a node may lose its store now. Each ring keeps a member, because only a backup helps otherwise.
func (n *nemesis) mayDestroy(victim string) bool {
	if len(n.destroyed) >= n.plan.lostStores || n.mustStay(victim) || n.storageOf(victim) == 0 {
		return false
	}
	survives := func(m ring.Member) bool { return m.Name != victim && n.storeState(m) == copyIntact }
	for _, r := range n.ringsInUse() {
		if !slices.ContainsFunc(r.Members(), survives) {
			return false
		}
	}
	return n.plan.exceedsGuarantees || len(n.exposedWithout(victim)) == 0
}

// noteDestroyed records that a node is about to lose its store.
func (n *nemesis) noteDestroyed(victim string) {
	n.event("fault: the store of %s is destroyed", victim)
	n.destroyed[n.storageOf(victim)] = true
	delete(n.operator.terminating, victim)
	if len(n.destroyed) == 2 {
		simnet.Count("lost several stores")
	}
}

func (n *nemesis) wipe(victim string) repair {
	if !n.mayDestroy(victim) {
		return notInjected
	}
	n.noteDestroyed(victim)
	n.operator.wipe(victim)
	return repair{}
}

func (n *nemesis) replace(victim string) repair {
	if !n.mayDestroy(victim) {
		return notInjected
	}
	n.noteDestroyed(victim)
	n.operator.kill(victim, true)
	return repair{do: func() { must(n.t, n.operator.run("", []string{"serve", "--replace", victim})) }, advised: true}
}
