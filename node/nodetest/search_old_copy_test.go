package nodetest

import (
	"slices"

	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/ring"
)

const oldCopyFault = "old copy"

// storeCopies has a copy of each of the first members' stores, by storage ID.
type storeCopies map[uint64]*memorykv.Store

// copyStoresBeforeLoad takes the copies for restoreOldCopy, and waits until every member would recognize them.
func (n *nemesis) copyStoresBeforeLoad() {
	if !slices.Contains(n.plan.faults, oldCopyFault) {
		return
	}
	n.copies = storeCopies{}
	for _, name := range n.Live() {
		n.copies[n.storageOf(name)] = n.copyStore(name)
	}
	n.operator.pass(2 * witnessDelay)
}

// restoreOldCopy restarts a node on its copy, which must do no more harm than the loss of its store. It strikes once, and
// spares small rings. Otherwise it could look like a restore of the whole cluster, which loses writes without `recover`.
func (n *nemesis) restoreOldCopy(victim string) repair {
	snapshot := n.copies[n.storageOf(victim)]
	tooSmall := func(r *ring.Ring) bool { return r.Copies() == 1 || len(r.Members()) < 3 }
	unreplicated := n.opts.Replicas == 1 || slices.ContainsFunc(n.ringsInUse(), tooSmall)
	if snapshot == nil || unreplicated || !n.mayDestroy(victim) {
		return notInjected
	}
	n.copies = nil
	n.noteDestroyed(victim)
	n.operator.restore(victim, snapshot)
	n.operator.start(victim)
	return repair{}
}
