//go:build !race

package topology

import (
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// write begins a write.
func (n *simNode) write() {
	if n.sim.writes == simWrites || !n.led.takesPart() {
		return
	}
	op := &simOp{bit: 1 << n.sim.writes, live: n.sim.ringsOf(n.led), read: n.led.Read, got: map[uint64]bool{}, gone: ringrules.Forgotten(n.led.newest())}
	n.sim.writes++
	n.ops = append(n.ops, op)
	know := n.knowledge()
	for _, r := range op.live {
		for _, i := range r.Replicas(0) {
			to := n.sim.node(r.Members()[i].Storage)
			n.sim.sendSlowly(func() { to.apply(n, op, know) })
		}
	}
}

// apply handles a write on a replica.
func (n *simNode) apply(from *simNode, op *simOp, know Knowledge) {
	stamp := op.live[len(op.live)-1].Version()
	if n.wiped {
		return
	}
	if stamp > n.led.hi() {
		n.learn(know)
	}
	if !n.runs() || (&State{Live: n.sim.ringsOf(n.led), Fence: n.led.Fence}).RefusesWrite(stamp) {
		return
	}
	n.store |= op.bit
	n.sim.sendSlowly(func() { from.applied(op, n.id) })
}

// applied handles the reply of a replica.
func (n *simNode) applied(op *simOp, id uint64) {
	if !slices.Contains(n.ops, op) || n.wiped {
		return
	}
	op.got[id] = true
	newest := op.live[len(op.live)-1]
	for _, r := range op.live {
		left, held := 0, 0
		for _, i := range r.Replicas(0) {
			storage := r.Members()[i].Storage
			if r.Cluster() != newest.Cluster() && op.gone(storage) {
				continue
			}
			left++
			if op.got[storage] {
				held++
			}
		}
		if held < min(quorum.Majority(r.Copies()), left) {
			return
		}
	}
	n.sim.logf("write %b by %s%d under %d is acknowledged, by %v", op.bit, n.name, n.id, op.live[len(op.live)-1].Version(), op.got)
	n.sim.acked |= op.bit
	n.sim.checkCopied(op.bit, newest.Version())
	n.ops = slices.DeleteFunc(n.ops, func(o *simOp) bool { return o == op })
}

// checkCopied checks that the replicas which have synced a newer version hold an acknowledged write.
// If the replicas have not changed, they copy nothing, and check alone applies.
func (s *sim) checkCopied(write, newest uint64) {
	for _, n := range s.nodes {
		under := s.lastLive(newest, n.led.hi())
		v := n.led.hi()
		if n.runs() && v > under && n.led.own().Sync == v && isReplica(s.made[v], n.id, 0) && n.store&write == 0 &&
			!unmoved(0, []*ring.Ring{s.made[under], s.made[v]}, n.led.newest()) {
			s.fail("%s%d has synced %d without write %b", n.name, n.id, v, write)
		}
	}
}

// check verifies that no read quorum can miss an acknowledged write.
func (s *sim) check() {
	for _, n := range s.nodes {
		if !n.runs() || !n.led.takesPart() {
			continue
		}
		read := n.reads()
		replicas, lacking := read.Replicas(0), map[uint64]int{}
		for _, i := range replicas {
			o := s.node(read.Members()[i].Storage)
			if lacks := s.acked &^ o.store; lacks > 0 && o.serves(n) {
				for ; lacks > 0; lacks &= lacks - 1 {
					lacking[lacks&-lacks]++
				}
			}
		}
		for write, by := range lacking {
			if by >= read.Majority(0) {
				s.fail("%s%d may read at %d and miss write %b", n.name, n.id, read.Version(), write)
			}
		}
	}
}

// reads returns the ring that a node reads from, as newState makes it.
func (n *simNode) reads() *ring.Ring {
	rings := n.sim.allRingsOf(n.led)
	read := rings[n.led.Read-n.led.lo()]
	if read.Cluster() == n.led.newest().Cluster {
		return read
	}
	return ring.Left(read, rings, ringrules.Forgotten(n.led.newest()))
}

// serves reports whether a node would answer a read of another.
func (n *simNode) serves(of *simNode) bool {
	if n.wiped {
		return false
	}
	h := n.led.clone()
	if of.led.hi() > h.hi() {
		know := of.knowledge()
		if h.merge(&know) != nil {
			return false
		}
		h.advance()
	}
	_, forgotten := h.removed(n.id)
	return !forgotten && h.lo() <= of.led.Read && h.Fence <= of.led.hi() && h.own().Done <= of.led.Read
}
