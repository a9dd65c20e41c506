package ring

import (
	"cmp"
	"slices"
)

// This file chooses the followers in the Grouped layout. See table.go for owners and caps.
//
//  1. Each pair of an owner and another member has a distance. Nearest pair first, the member
//     follows as many of the owner's partitions as the zones and its cap allow.
//  2. That is done three times. At first a member is skipped unless it has capacity for half of the
//     owner's partitions, or for all that it may follow. Then a quarter is enough, and then one
//     partition. So small remainders of capacity are used last, and few owners are split.
//  3. A partition that still lacks a follower gets the member with the least load for its
//     weight. Zones come before caps.
//  4. Members above their caps pass partitions on to members below them, if the zones allow it.
//  5. The followers take turns at being first, so they share the work of an owner that is down.
//
// All of this is a stored format: a change to any table needs a new Layout.

// maxDistance is greater than every distance.
const maxDistance = 1 << 32

// grouper chooses each partition's followers, after filler has chosen the owners.
type grouper struct {
	*filler
	order    []int // all members, in their order on the circle
	distance func(owner, member int) uint64
	owned    [][]int // the partitions of each member
	lacking  [][]int // the partitions of each member that need more followers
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

// stepsAlong is the distance in a cluster without zones. Members of equal weight then follow their
// predecessors on the circle, and a join changes only the followers of the owners just before it.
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

// hashOfPair is the distance in a cluster with zones. Zones do not alternate on the circle, so owners
// compete for followers, and a joining member displaces a chain of them. These chains are shorter
// if distances are independent of each other.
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

// match visits all pairs, the nearest first. A member needs capacity for the given number of
// quarters of the owner's partitions. Distances are taken in ranges that double, so that most pairs
// of a large cluster are ruled out before they would be sorted.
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

// follow gives a member as many of an owner's partitions as it can take. It gives none if the
// member's cap would limit them to fewer than least.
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

// exceedCaps completes the partitions that no member below its cap may follow.
func (g *grouper) exceedCaps() {
	for p := range g.held {
		for !g.complete(p) {
			g.add(p, g.leastLoaded(g.order, func(m int) bool { return g.admits(g.held[p], m) }))
		}
	}
}

// relieveFollowers replaces an owner's followers that are above their caps, until they no longer are.
func (g *grouper) relieveFollowers(owner int) {
	var nearest []int // all members; most owners never need them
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

// rotateFollowers orders each partition's followers. The order depends only on the partition and
// on who they are, so a rebalance does not reorder replicas that stay.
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
