package ringrules

import (
	"cmp"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/ring"
)

// This file decides when zones enter a ring in which some members have none.
//
// The members without a zone count as one zone, and every zone gets about the same number of a key's replicas.
// While nodes get their zones one by one, the first node with a zone, or the last without one, would therefore
// receive a replica of every key. So new zones are deferred while they would overload some members, at most until
// every member has a zone.
//
// This only affects which record is proposed. All releases compute the same table from that record.

// maxOverload is the multiple of their share by weight that incomplete zones may force on members.
const maxOverload = 1.5

// group is a set of members.
type group struct {
	members int
	share   int64 // It is what they would hold without zones; see census.whole.
}

func (g group) plus(other group) group {
	return group{members: g.members + other.members, share: g.share + other.share}
}

// census describes the zones of a ring.
type census struct {
	zones map[string]group
	whole int64 // It is the share that amounts to one replica of every key.
}

func count(members []ring.Member, replicas int) census {
	c := census{zones: map[string]group{}}
	for _, m := range members {
		c.whole += int64(m.Weight)
	}
	// A member holds at most one replica of a key, whatever its weight. The others share the rest.
	rest := int64(min(replicas, len(members)))
	for _, m := range slices.SortedFunc(slices.Values(members), func(a, b ring.Member) int { return b.Weight - a.Weight }) {
		if int64(m.Weight)*rest > c.whole {
			c.whole -= int64(m.Weight)
			rest--
		}
	}
	for _, m := range members {
		c.zones[m.Zone] = c.zones[m.Zone].plus(group{members: 1, share: min(c.whole, int64(m.Weight)*rest)})
	}
	return c
}

// tooMuch reports whether a group is too small to hold that many replicas of each key.
func (c census) tooMuch(g group, held int) bool {
	share := float64(g.share) / float64(c.whole)
	if held >= g.members { // Each of its members gets every key.
		return share < float64(g.members)
	}
	return float64(held) > maxOverload*share
}

// EffectiveZones returns a copy of the members that are wanted for the ring after current, without the zones that are deferred.
// A member that has a zone in current is never affected, nor is a node that joins an existing zone.
func EffectiveZones(current *ring.Ring, wanted []ring.Member, replicas int) []ring.Member {
	members := slices.Clone(wanted)
	before := count(current.Members(), replicas)
	if !overloads(before, count(wanted, replicas), replicas) {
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
	if before.zones[""].members == 0 || after.zones[""].members == 0 {
		return false
	}
	fewest := replicas / len(after.zones)
	for name, zone := range after.zones {
		isNew := before.zones[name].members == 0
		shrinks := zone.members < before.zones[name].members
		if (isNew || shrinks) && after.tooMuch(zone, fewest) {
			return true
		}
	}
	most := after.mostPerZone(replicas)
	if most >= before.mostPerZone(replicas) {
		return false
	}
	// The smaller zones share the replicas that the larger ones may no longer hold.
	zones := slices.SortedFunc(maps.Values(after.zones), func(a, b group) int { return cmp.Or(cmp.Compare(a.share, b.share), a.members-b.members) })
	var smaller group
	for i, zone := range zones {
		smaller = smaller.plus(zone)
		larger := len(zones) - 1 - i
		if after.tooMuch(smaller, replicas-most*larger) {
			return true
		}
	}
	return false
}

// mostPerZone returns how many replicas of a key one zone may hold, if the others have enough members.
func (c census) mostPerZone(replicas int) int {
	return (replicas + len(c.zones) - 1) / len(c.zones)
}
