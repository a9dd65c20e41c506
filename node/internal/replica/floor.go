package replica

import (
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// To avoid an fsync per Paxos promise, a replica saves only a ceiling above the promised ballots. After a restart
// it does not know which keys it has promised, so the ceiling becomes its promise floor, which acts as a promise
// for every key. An entry that a majority holds is exempt: each prepare round that this replica took part in has
// seen that entry or a newer one.

// maxCeilingLead is how far a ballot may be ahead of a majority of the clocks and still raise the
// ceiling. Otherwise one wrong clock could make restarted replicas refuse all writes.
const maxCeilingLead = 3 * time.Second

// promiseFloor holds each partition's promise floor as an HLC timestamp. A floor of 0 rejects nothing.
type promiseFloor struct {
	highest atomic.Uint64   // an upper bound on all floors since the process started
	of      []atomic.Uint64 // by partition
}

// lift removes the floor from partitions in which this node's earlier votes no longer count.
func (f *promiseFloor) lift(partitions []int) {
	for i := 0; f != nil && i < len(partitions); i++ {
		f.of[partitions[i]].Store(0)
	}
}

// raise sets the floor of partitions, which must not be below their earlier one. One goroutine at a time may call it.
func (f *promiseFloor) raise(partitions []int, time uint64) {
	f.highest.Store(max(f.highest.Load(), time))
	for _, p := range partitions {
		f.of[p].Store(time)
	}
}

// loadFloor sets the promise floors at startup. The saved ceiling becomes the floor of each partition that this
// node replicates in the oldest live ring. Ring states are saved before they are used, so this includes every
// partition in which a promise still relies on the ceiling. Partitions that were repaired after damage also keep
// the floor from that repair.
func (r *Replica) loadFloor(hlc *kv.Clock) {
	s := r.keeper.State()
	var established []int
	for p := range r.partitions {
		if s != nil && s.Established(p) {
			established = append(established, p)
		}
	}
	ceiling := r.Promises.ceiling.Load()
	r.floor = &promiseFloor{of: make([]atomic.Uint64, r.partitions)}
	r.floor.raise(established, ceiling)
	if refilled := r.refills.saved; len(refilled.Partitions) > 0 {
		r.floor.raise(refilled.Partitions, max(ceiling, refilled.Floor))
	}
	if highest := r.PromiseFloor(); highest > 0 {
		hlc.Begin(kv.Version{Time: highest}.Wall().UnixMilli())
	}
}

// coveredByCeiling reports whether the saved ceiling can make a promise durable. Otherwise the promise must be
// saved individually.
func (r *Replica) coveredByCeiling(s *topology.State, op *kv.Op) bool {
	return op.Version.Time <= kv.Reading(r.clock.Passed()+maxCeilingLead.Milliseconds()) &&
		s.Established(s.Ring.Partition(op.Key))
}

// PromiseFloor returns the Version.Time below which this replica may refuse entries of any key, or 0.
func (r *Replica) PromiseFloor() uint64 { return r.floor.highest.Load() }

func (r *Replica) belowFloor(op *kv.Op) bool {
	return op.Version.Time < r.PromiseFloor() && op.Version.Time < r.floorOf(op.Key)
}

func (r *Replica) floorOf(key []byte) uint64 {
	return r.floor.of[kv.Partition(key, r.partitions)].Load()
}

// FloorQuestion returns the result of [Replica.PromiseFloor].
const FloorQuestion peer.Question[peer.Null, uint64] = "promisefloor"
