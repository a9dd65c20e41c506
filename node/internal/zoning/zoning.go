// Package zoning decides when zones enter a ring in which some members have none.
//
// The members without a zone count as one zone, and every zone gets about the same number of a key's replicas.
// While nodes get their zones one by one, the first node with a zone, or the last without one, would therefore
// receive a replica of every key. So new zones are deferred while they would overload some members, at most until
// every member has a zone.
//
// This only affects which record is proposed. All releases compute the same table from that record.
package zoning

import (
	"cmp"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/ring"
)

// maxOverload is the multiple of their share by weight that incomplete zones may force on members.
const maxOverload = 1.5

// group is the size of a set of members.
type group struct{ members, weight int }

func (g group) plus(other group) group {
	return group{members: g.members + other.members, weight: g.weight + other.weight}
}

// census is the size of each zone, and of all zones together.
type census struct {
	zones map[string]group
	all   group
}

func count(members []ring.Member) census {
	c := census{zones: map[string]group{}}
	for _, m := range members {
		one := group{members: 1, weight: m.Weight}
		c.zones[m.Zone] = c.zones[m.Zone].plus(one)
		c.all = c.all.plus(one)
	}
	return c
}

// Effective returns a copy of the members that are wanted for the ring after current, without the zones that are deferred.
// A member that has a zone in current is never affected, nor is a node that joins an existing zone.
func Effective(current *ring.Ring, wanted []ring.Member, replicas int) []ring.Member {
	members := slices.Clone(wanted)
	before := count(current.Members())
	if !overloads(before, count(wanted), replicas) {
		return members
	}
	for i, m := range members {
		at := current.Index(m.Name)
		getsFirstZone := at >= 0 && current.Members()[at].Zone == ""
		joinsNewZone := at < 0 && before.zones[m.Zone].members == 0
		if getsFirstZone || joinsNewZone {
			members[i].Zone = ""
		}
	}
	return members
}

// overloads reports whether a change leaves members without a zone, and forces too much data on some members.
func overloads(before, after census, replicas int) bool {
	if before.zones[""].members == 0 || after.zones[""].members == 0 || after.all.members <= replicas {
		return false
	}
	// tooMuch reports whether a group is too small to hold that many replicas of each key.
	tooMuch := func(g group, held int) bool {
		share := float64(replicas) * float64(g.weight) / float64(after.all.weight)
		if held >= g.members { // Each of its members gets every key.
			return share < float64(g.members)
		}
		return float64(held) > maxOverload*share
	}
	fewest := replicas / len(after.zones)
	for name, zone := range after.zones {
		isNew := before.zones[name].members == 0
		shrinks := zone.members < before.zones[name].members
		if (isNew || shrinks) && tooMuch(zone, fewest) {
			return true
		}
	}
	most := after.mostPerZone(replicas)
	if most >= before.mostPerZone(replicas) {
		return false
	}
	// The smaller zones share the replicas that the larger ones may no longer hold.
	zones := slices.SortedFunc(maps.Values(after.zones), func(a, b group) int { return cmp.Or(a.weight-b.weight, a.members-b.members) })
	var smaller group
	for i, zone := range zones {
		smaller = smaller.plus(zone)
		larger := len(zones) - 1 - i
		if tooMuch(smaller, replicas-most*larger) {
			return true
		}
	}
	return false
}

// mostPerZone returns how many replicas of a key one zone may hold, if the others have enough members.
func (c census) mostPerZone(replicas int) int {
	return (replicas + len(c.zones) - 1) / len(c.zones)
}
