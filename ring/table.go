package ring

import (
	"cmp"
	"slices"
)

// This file assigns partitions to members. Each member has a cap, the most partitions that it should get (see
// share.go).
//
//  1. Each partition is owned by the member nearest to it on the circle, if that member is below its cap.
//  2. In a second pass, each remaining partition goes to the nearest member that is still below its cap. One
//     member's overflow therefore never displaces a partition from its nearest member, and cannot cascade.
//  3. In the Scattered layout, the other replicas are assigned in rounds of one per partition. Each goes to the
//     nearest member below its cap, within the zones that have the fewest replicas of the partition so far.
//     Zones take priority over caps. For the Grouped layout, see grouped.go.
//  4. If all eligible members have reached their caps, the one with the lowest load per weight is chosen.

// nearestAtFirst is the number of spare candidates, beyond the replication factor, in a partition's first
// lookup on the circle. More are rarely needed.
const nearestAtFirst = 3

// filler builds a partition table. It numbers the members in order of name, so that their order in the record
// has no effect.
type filler struct {
	circle   *circle
	original []int // each member's index in the record
	weights  []uint64
	zones    []int // each member's zone, numbered from 0
	zoned    bool  // whether there are several zones
	quota    zoneQuota
	replicas int // replicas per partition
	table    []int
	near     [][]int  // the members nearest to each partition; extended on demand
	load     []uint64 // number of partitions assigned to each member so far
	caps     []uint64 // maximum load that each member should get
}

// fillTable returns the replicas of all partitions consecutively, as indexes into rec.Members. replicas is the
// number per partition, and must not exceed the number of members.
func fillTable(rec Record, replicas int) []int {
	f := newFiller(rec, replicas)
	f.fillOwners()
	f.caps = replicaCaps(f.weights, f.zones, rec.Partitions, replicas)
	// If there is no choice of followers, all layouts have the same table.
	noChoice := replicas == 1 || replicas == len(rec.Members)
	switch {
	case rec.Layout == Scattered || noChoice:
		f.fillScattered()
	case len(rec.Ungrouped) > 0:
		f.fillScattered()
		f.keepGroups(rec)
	default:
		newGrouper(f).fill()
	}
	for i, m := range f.table {
		f.table[i] = f.original[m]
	}
	return f.table
}

func newFiller(rec Record, replicas int) *filler {
	n := len(rec.Members)
	f := &filler{
		original: make([]int, n),
		zones:    make([]int, n),
		replicas: replicas,
		table:    make([]int, rec.Partitions*replicas),
		near:     make([][]int, rec.Partitions),
		load:     make([]uint64, n),
	}
	for i := range f.original {
		f.original[i] = i
	}
	slices.SortFunc(f.original, func(a, b int) int {
		return cmp.Compare(rec.Members[a].Name, rec.Members[b].Name)
	})
	members := make([]Member, n)
	numbers := make(map[string]int)
	for i, o := range f.original {
		members[i] = rec.Members[o]
		zone, ok := numbers[members[i].Zone]
		if !ok {
			zone = len(numbers)
			numbers[members[i].Zone] = zone
		}
		f.zones[i] = zone
	}
	f.zoned = len(numbers) > 1
	f.quota = newZoneQuota(f.zones, replicas)
	f.weights = scaledWeights(members)
	f.circle = newCircle(members, f.weights, rec.Partitions)
	f.caps = ownerCaps(f.weights, rec.Partitions)
	for p := range f.near {
		f.lookUp(p, replicas+nearestAtFirst)
	}
	return f
}

// lookUp sets near[p] to the k members nearest to partition p, or to all members if there are fewer.
func (f *filler) lookUp(p, k int) {
	f.near[p] = f.circle.nearest(p, min(k, len(f.load)))
}

func (f *filler) fillOwners() {
	var left []int
	for p := range f.near {
		if m := f.near[p][0]; f.load[m] < f.caps[m] {
			f.give(p, 0, m)
		} else {
			left = append(left, p)
		}
	}
	for _, p := range left {
		f.give(p, 0, f.choose(p, 0))
	}
}

func (f *filler) fillScattered() {
	for rank := 1; rank < f.replicas; rank++ {
		for p := range f.near {
			f.give(p, rank, f.choose(p, rank))
		}
	}
}

func (f *filler) give(p, rank, member int) {
	f.table[p*f.replicas+rank] = member
	f.load[member]++
}

// choose picks the replica of partition p at the given rank, where rank 0 is the owner. All lower ranks must
// already be assigned.
func (f *filler) choose(p, rank int) int {
	held := f.table[p*f.replicas:][:rank]
	fewest := f.fewest(held)
	allowed := func(m int) bool {
		return !slices.Contains(held, m) && (!f.zoned || f.inZone(held, f.zones[m]) == fewest)
	}
	seen := 0
	for {
		for _, m := range f.near[p][seen:] {
			if f.load[m] < f.caps[m] && allowed(m) {
				return m
			}
		}
		seen = len(f.near[p])
		if seen == len(f.load) {
			return f.leastLoaded(f.near[p], allowed)
		}
		f.lookUp(p, 4*seen)
	}
}

// leastLoaded returns the allowed candidate with the lowest load per weight. The earliest candidate wins a tie.
func (f *filler) leastLoaded(candidates []int, allowed func(int) bool) int {
	best := -1
	for _, m := range candidates {
		if allowed(m) && (best < 0 || f.load[m]*f.weights[best] < f.load[best]*f.weights[m]) {
			best = m
		}
	}
	return best
}

// fewest returns the smallest number of the replicas in held that any zone has. It ignores zones with no unused
// member.
func (f *filler) fewest(held []int) int {
	if !f.zoned {
		return 0
	}
	fewest := len(held)
	for m, zone := range f.zones {
		if !slices.Contains(held, m) {
			fewest = min(fewest, f.inZone(held, zone))
			if fewest == 0 {
				break
			}
		}
	}
	return fewest
}

// inZone counts the members in held that belong to zone.
func (f *filler) inZone(held []int, zone int) int {
	n := 0
	for _, m := range held {
		if f.zones[m] == zone {
			n++
		}
	}
	return n
}
