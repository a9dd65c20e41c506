package nodetest

import (
	"maps"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// A search allows the loss of an acknowledged write only if both of these hold:
//
//  1. The injected faults have taken a majority of the copies of its partition, by damage or with their stores. The
//     partition is then exposed. A copy that has been repaired or replaced no longer counts.
//  2. The operator has since run `recover` or a forced removal. Until then, an exposed partition may only fail.
//
// The clients stop before such a command, so all their replies are checked in full. Only the final reads can differ.
// A transaction depends on every partition, because journal segments and pages are spread over all of them.
//
// The nodes supply only their rings to this rule, and none of their reports.

// copyState is what has happened to one replica's copy of a partition.
type copyState int

const (
	copyIntact copyState = iota
	// copyReleased belonged to a memory node that has chosen to exit. Such exits alone must lose nothing.
	copyReleased
	// copyDestroyed was damaged or lost in a fault.
	copyDestroyed
)

// exposes reports whether the states of a partition's copies put it outside the guarantee of durability.
func exposes(copies []copyState) bool {
	missing := 0
	for _, state := range copies {
		if state != copyIntact {
			missing++
		}
	}
	return missing > len(copies)/2 && slices.Contains(copies, copyDestroyed)
}

// storageOf returns the storage ID of a node's last process, or 0 if that is still opening its store.
func (c *Cluster) storageOf(name string) uint64 {
	pool := c.life(name).pool
	c.gossip.mu.Lock()
	defer c.gossip.mu.Unlock()
	return pool.facts.Storage
}

// storeState is the state of a member's copies, apart from damage.
func (s *search) storeState(m ring.Member) copyState {
	switch {
	case s.destroyed[m.Storage]:
		return copyDestroyed
	case !s.opts.Forgetful:
		return copyIntact
	case s.storageOf(m.Name) != m.Storage, s.life(m.Name).ended() == nil:
		return copyReleased
	}
	return copyIntact
}

// exposedIn reports whether a partition of a ring is exposed, or would be without the copy on victim, which may be "".
func (s *search) exposedIn(r *ring.Ring, partition int, victim string) bool {
	var copies []copyState
	for _, at := range r.Replicas(partition) {
		m := r.Members()[at]
		state := s.storeState(m)
		damaged := s.opts.damages && s.diskOf(m.Name).gate.IsClosed(partition)
		if damaged || m.Name == victim {
			state = copyDestroyed
		}
		copies = append(copies, state)
	}
	return exposes(copies)
}

// ringsInUse returns the newest ring from which a node with a store reads, and the later rings that such nodes know.
func (s *search) ringsInUse() []*ring.Ring {
	known := map[uint64]*ring.Ring{}
	var read uint64
	for _, name := range s.machineNames() {
		n := s.Node(name)
		current := n.Ring()
		if current == nil || s.destroyed[s.storageOf(name)] {
			continue
		}
		read = max(read, current.Version())
		known[current.Version()] = current
		if next := n.NextRing(); next != nil {
			known[next.Version()] = next
		}
	}
	var rings []*ring.Ring
	for _, version := range slices.Sorted(maps.Keys(known)) {
		if version >= read {
			rings = append(rings, known[version])
		}
	}
	return rings
}

// machineNames returns the names of all nodes that were ever started.
func (c *Cluster) machineNames() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.lives))
}

// exposedWithout returns the partitions that are exposed in a ring in use, or would be without victim, which may be "".
func (s *search) exposedWithout(victim string) []int {
	rings := s.ringsInUse()
	var exposed []int
	for p := range s.opts.Partitions {
		if slices.ContainsFunc(rings, func(r *ring.Ring) bool { return s.exposedIn(r, p, victim) }) {
			exposed = append(exposed, p)
		}
	}
	return exposed
}

// repairCluster follows the advice of status until the cluster is OK, and sets s.lossy. Status must advise a command that can
// lose writes if a partition cannot be repaired, and must not if all stores and enough copies are left.
func (s *search) repairCluster() {
	s.t.Helper()
	exposed := s.exposedWithout("")
	irreparable := len(exposed) > 0 && len(s.ringsInUse()) == 1 // Another ring may have enough copies.
	s.event("the faults are over, and have exposed the partitions %v", exposed)
	s.lossy = exposed // Only a watch is still running.
	s.operator.repair()

	forced := s.operator.forced
	mayNeedRecovery := len(exposed) > 0 || len(s.destroyed) > 0 || s.damagedNonMember
	switch {
	case irreparable && !forced:
		s.t.Fatalf("partitions %v have lost a majority of their copies, but the cluster is OK without a recovery", exposed)
	case forced && !mayNeedRecovery:
		s.t.Fatal("no store is lost and every partition has enough copies, but the cluster needed a recovery")
	case forced && len(exposed) == 0:
		simnet.Count("needed a recovery, but allowed no loss")
	case forced:
		simnet.Count("allowed a loss")
		s.awaitStraysOffered()
	default:
		s.lossy = nil
	}
}

// mayHaveLost reports whether the plain writes of a stored key may have been lost.
func (s *search) mayHaveLost(key string) bool {
	return slices.Contains(s.lossy, kv.Partition([]byte(key), s.opts.Partitions))
}

// mayHaveLostTransactions reports whether transactions may have been undone, wholly or in part.
func (s *search) mayHaveLostTransactions() bool { return len(s.lossy) > 0 }

func TestOnlyTheLossOfAMajorityExposesAPartition(t *testing.T) {
	t.Parallel()
	const ok, released, destroyed = copyIntact, copyReleased, copyDestroyed
	for _, c := range []struct {
		copies []copyState
		want   bool
	}{
		{[]copyState{ok}, false},
		{[]copyState{destroyed}, true},
		{[]copyState{destroyed, ok}, false},
		{[]copyState{destroyed, ok, ok}, false},
		{[]copyState{destroyed, destroyed, ok}, true},
		{[]copyState{destroyed, released, ok}, true},
		{[]copyState{released, released, ok}, false},
		{[]copyState{destroyed, destroyed, ok, ok}, false},
		{[]copyState{destroyed, destroyed, destroyed, ok}, true},
		{[]copyState{destroyed, destroyed, ok, ok, ok}, false},
	} {
		if got := exposes(c.copies); got != c.want {
			t.Errorf("exposes(%v) = %t, want %t", c.copies, got, c.want)
		}
	}
}
