package ring

import (
	"cmp"
	"slices"
)

// This file chooses the followers in the Grouped layout. See table.go for owners and caps.
//
//  1. Each pair of an owner and another member has a distance. Pairs are visited nearest first, and the member
//     becomes a follower for as many of the owner's partitions as the zones and its cap allow.
//  2. Step 1 runs three times. The first pass skips a member unless it has capacity for half of the owner's
//     partitions, or for all that it is eligible for. The second pass requires a quarter, and the third a
//     single partition. Small remainders of capacity are thus used last, and most owners have the same
//     followers for all their partitions.
//  3. A partition that still lacks a follower gets the member with the least load for its
//     weight. Zones come before caps.
//  4. Members above their caps pass partitions on to members below them, if the zones allow it.
//  5. The order of the followers rotates from one partition to the next, so that they share the work of an
//     owner that is down.
//
// Nodes recompute the table from stored records, so any change to the results needs a new Layout.

// maxDistance is greater than every distance.
const maxDistance = 1 << 32

// grouper chooses each partition's followers, after filler has chosen the owners.
type grouper struct {
	*filler
	order    []int // all members, in their order on the circle
	distance func(owner, member int) uint64
	owned    [][]int // the partitions that each member owns
	lacking  [][]int // by owner, the partitions that need more followers
	held     [][]int // the replicas of each partition so far, as a slice of the table
}

func newGrouper(f *filler) *grouper {
	g := &grouper{
		filler:  f,
		order:   f.circle.order(),
		owned:   make([][]int, len(f.load)),
		lacking: make([][]int, len(f.load)),
		held:    make([][]int, len(f.near)),
	}
	g.distance = stepsAlong(g.order)
	if f.zoned {
		g.distance = hashOfPair(f.circle.hashes())
	}
	for p := range g.held {
		g.held[p] = f.table[p*f.replicas:][:1]
		owner := g.held[p][0]
		g.owned[owner] = append(g.owned[owner], p)
		g.lacking[owner] = append(g.lacking[owner], p)
	}
	return g
}

// stepsAlong returns the distance function for a cluster without zones, which counts the steps from the owner
// to the member in the given circular order. Members of equal weight then replicate their predecessors, and a
// join changes only the followers of the owners just before the new member.
func stepsAlong(order []int) func(owner, member int) uint64 {
	n := len(order)
	place := make([]int, n)
	for i, m := range order {
		place[m] = i
	}
	return func(owner, member int) uint64 {
		steps := (place[member] - place[owner] + n) % n
		return uint64(steps) * (maxDistance / uint64(n))
	}
}

// hashOfPair returns the distance function for a cluster with zones, which combines the hashes of the two
// members. Zones do not alternate on the circle, so owners compete for followers, and a joining member causes a
// chain of reassignments. These chains are shorter if distances are independent of each other.
func hashOfPair(hashes []uint64) func(owner, member int) uint64 {
	const multiplier = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	return func(owner, member int) uint64 {
		mixed := (hashes[owner] ^ hashes[member]) * multiplier
		mixed = (mixed ^ mixed>>32) * multiplier
		return mixed >> 32
	}
}

func (g *grouper) fill() {
	for _, quarters := range []int{2, 1, 0} {
		g.match(quarters)
	}
	g.exceedCaps()
	for _, owner := range g.order {
		g.relieveFollowers(owner)
	}
	g.rotateFollowers()
}

// pair is an owner and a member that could follow it.
type pair struct {
	owner, member int
	distance      uint64
}

// match runs one pass of follower assignment over all owner-member pairs, nearest first. It skips a member
// whose cap would limit it to less than quarters/4 of the owner's partitions. It processes distances in ranges
// of doubling size, so that most pairs in a large cluster are ruled out without being sorted.
func (g *grouper) match(quarters int) {
	from := uint64(0)
	to := maxDistance / uint64(len(g.order))
	for from < maxDistance {
		for _, pair := range g.openPairs(from, to) {
			least := len(g.owned[pair.owner]) * quarters / 4
			g.follow(pair.owner, pair.member, least)
		}
		from = to
		to *= 2
	}
}

// openPairs returns the pairs of an owner that lacks followers and a member below its cap, with
// from <= distance < to. They are sorted by distance, and then by their order on the circle.
func (g *grouper) openPairs(from, to uint64) []pair {
	var pairs []pair
	for _, owner := range g.order {
		if len(g.lacking[owner]) == 0 {
			continue
		}
		for _, m := range g.order {
			if d := g.distance(owner, m); from <= d && d < to && g.capacity(m) > 0 {
				pairs = append(pairs, pair{owner: owner, member: m, distance: d})
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b pair) int { return cmp.Compare(a.distance, b.distance) })
	return pairs
}

// capacity returns how many more partitions a member should hold. It is negative above the cap.
func (g *grouper) capacity(member int) int { return int(g.caps[member]) - int(g.load[member]) }

// follow makes member a follower of as many of the owner's partitions as it can take. least is a minimum count:
// if the member's cap would keep it below that, it gets none.
func (g *grouper) follow(owner, member, least int) {
	var admitted []int
	for _, p := range g.lacking[owner] {
		if g.admits(g.held[p], member) {
			admitted = append(admitted, p)
		}
	}
	count := min(len(admitted), g.capacity(member))
	if count < min(len(admitted), least) {
		return
	}
	for _, p := range admitted[:count] {
		g.add(p, member)
	}
	g.lacking[owner] = slices.DeleteFunc(g.lacking[owner], g.complete)
}

func (g *grouper) complete(p int) bool { return len(g.held[p]) == g.replicas }

func (g *grouper) add(p, member int) {
	g.held[p] = append(g.held[p], member)
	g.load[member]++
}

// exceedCaps assigns the followers that are still missing because all eligible members have reached their caps.
// It picks the members with the lowest load per weight.
func (g *grouper) exceedCaps() {
	for p := range g.held {
		for !g.complete(p) {
			g.add(p, g.leastLoaded(g.order, func(m int) bool { return g.admits(g.held[p], m) }))
		}
	}
}

// relieveFollowers moves replicas of an owner's partitions from followers that exceed their caps to the nearest
// members with spare capacity, as far as the zones allow.
func (g *grouper) relieveFollowers(owner int) {
	var nearest []int // all members by distance; computed lazily, because most owners do not need it
	for _, p := range g.owned[owner] {
		held := g.held[p]
		for rank := 1; rank < len(held); rank++ {
			if g.capacity(held[rank]) >= 0 {
				continue
			}
			if nearest == nil {
				nearest = slices.Clone(g.order)
				g.sortByDistance(owner, nearest)
			}
			others := slices.Concat(held[:rank], held[rank+1:])
			at := slices.IndexFunc(nearest, func(m int) bool { return g.capacity(m) > 0 && g.admits(others, m) })
			if at >= 0 {
				g.load[held[rank]]--
				held[rank] = nearest[at]
				g.load[held[rank]]++
			}
		}
	}
}

// rotateFollowers orders each partition's followers. The order depends only on the partition and its set of
// replicas, so a rebalance does not reorder the replicas of a partition that does not move.
func (g *grouper) rotateFollowers() {
	for p, held := range g.held {
		followers := held[1:]
		g.sortByDistance(held[0], followers)
		first := p % len(followers)
		copy(followers, slices.Concat(followers[first:], followers[:first]))
	}
}

func (g *grouper) sortByDistance(owner int, members []int) {
	slices.SortFunc(members, func(a, b int) int {
		return cmp.Or(cmp.Compare(g.distance(owner, a), g.distance(owner, b)), cmp.Compare(a, b))
	})
}
